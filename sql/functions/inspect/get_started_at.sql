-- get_started_at: returns when the last attempt of a job started.
--
-- Raises: 22023 for null.
-- Notes:  Only a job that died with a lease has a worker in dead_job.
create or replace function get_started_at(job_id bigint)
returns timestamptz
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
begin
  perform _check_not_null('job_id', job_id);
  return coalesce(
    (select s.started_at from job j, _attempt_start(j) s where j.id = get_started_at.job_id),
    (select (
        select s.started_at from attempt_start s where s.job_id = d.id and s.token = d.token)
      from dead_job d where d.id = get_started_at.job_id and d.worker is not null),
    (select _start_of_done(d)
      from done_job d where d.id = get_started_at.job_id and d.keep_until > clock limit 1));
end
$$;

comment on function get_started_at is $comment$
Returns when the current or last attempt of a job started.

This is the time of the claim that started the current attempt, or the attempt in which a dead, done
or cancelled job ended. Returns null if the job is waiting for an attempt, ended while it was
waiting, or is no longer stored.

Also returns null if the time is unknown, as it is for a popped job and for an imported or moved
dead job. It may be unknown in a queue where claims pass their own `visibility_timeout`.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select clock_timestamp() - pgq_sql.get_started_at(job_id => 1) as running_for;
$comment$;
