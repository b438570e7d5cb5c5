-- _record_stopped_attempts: records that the leases of these jobs have expired in a stop or an
-- outage, and passes the count of crashes and the state as a suspect on to the next attempts.
--
-- Locks:  the jobs' rows of suspect. The caller has locked the jobs and has not yet requeued them.
-- Notes:  The new rows of crash_count apply only after the requeue, so _sweep_crash_counts must not
--         run in between. The caller has already added the attempts to job_error.
create or replace function _record_stopped_attempts(job_ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  with_crashes bigint[];
  suspects bigint[];
begin
  insert into stopped_attempt (job_id, number)
  select u.id, latest.number
  from unnest(job_ids) u (id)
  cross join lateral (
    select e.number from job_error e where e.job_id = u.id order by e.number desc limit 1
  ) latest
  -- An import can bring a job back with a shorter history.
  on conflict do nothing;

  with carried as (
    insert into crash_count (job_id, token, crashed_at, attempt, crashes)
    select j.id, j.token, c.crashed_at, j.attempt, c.crashes
    from job j
    cross join lateral (
      select * from crash_count i
      where i.job_id = j.id and exists (
        select from job x where x.id = i.job_id and _crash_count_applies(x, i.token, i.attempt)
        offset 0)
      offset 0
    ) c
    where j.id = any (job_ids)
    -- An import can bring a job back with an earlier token.
    on conflict do nothing
    returning job_id
  ), still_suspected as (
    update suspect s
    set attempt = s.attempt + 1, holder = null
    where s.job_id = any (job_ids)
      and s.attempt = (select j.attempt from job j where j.id = s.job_id)
      -- A row without a limit only records that an attempt did not crash.
      and s.max_held < _max_integer()
    returning s.job_id
  )
  select array(select * from carried), array(select * from still_suspected)
  into with_crashes, suspects;

  -- The other jobs get the error of an expired lease too, but their next crash is their first.
  perform _record_reported_failures(
    array(select unnest(job_ids) except select unnest(with_crashes || suspects)));
end
$$;
