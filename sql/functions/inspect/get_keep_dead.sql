-- get_keep_dead: returns the keep_dead that a job was enqueued with.
--
-- Raises: 22023 for null.
-- Notes:  The row of an acked job is ignored, because a sweep may delete it at any time.
create or replace function get_keep_dead(job_id bigint)
returns interval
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
  return _own_keep_dead(job_id, coalesce(
    (select j.redrives from job j where j.id = get_keep_dead.job_id),
    (select d.redrives from dead_job d where d.id = get_keep_dead.job_id),
    (select d.redrives from done_job d
      where d.id = get_keep_dead.job_id and d.outcome = 'cancelled' and d.keep_until > clock
      limit 1)));
end
$$;

comment on function get_keep_dead is $comment$
Returns the option `keep_dead` of a live, dead or cancelled job.

The longest duration, 9007199254740 ms, means forever. Returns null if the queue's setting applies,
and for a job that is done or no longer stored.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select job_id from pgq_sql.enqueue('emails', options => '{"keep_dead": "1 hour"}');
  -- 5
  select pgq_sql.get_keep_dead(job_id => 5);
  -- 01:00:00
$comment$;
