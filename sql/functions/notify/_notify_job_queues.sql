-- _notify_job_queues: notifies the idle consumers of those jobs that are due within a minute, or
-- that no longer count toward max_running.
--
-- Locks:  as _notify_if_idle.
-- Raises: nothing.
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
begin
  for queue_id in
    select distinct q.id
    from job j
    cross join lateral (select * from queue v where v.version = j.settings offset 0) q
    where j.id = any (ids)
      and (j.run_at < _now() + interval '1 minute'
        or j.awaited
          and (select c.max_running is not null from queue c where c.id = q.id and c.current))
  loop
    perform _notify_if_idle(queue_id);
  end loop;
end
$$;
