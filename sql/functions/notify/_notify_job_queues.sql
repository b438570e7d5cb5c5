-- _notify_job_queues: notifies the idle consumers of those jobs that are due within a minute, or
-- that no longer count toward max_running.
--
-- Locks:  as _notify_of_jobs.
create or replace function _notify_job_queues(ids bigint[])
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
  queue_id bigint;
  can_start boolean;
begin
  for queue_id, can_start in
    select q.id, bool_or(j.run_at <= _now() or slot.is_freed)
    from job j
    cross join lateral (select * from queue v where v.version = j.settings offset 0) q
    cross join lateral (
      select j.awaited
        and (select c.max_running is not null from queue c where c.id = q.id and c.current)
    ) slot (is_freed)
    where j.id = any (ids) and (_is_due_soon(j.run_at, _now()) or slot.is_freed)
    group by q.id
  loop
    perform _notify_of_jobs(queue_id, can_start);
  end loop;
end
$$;
