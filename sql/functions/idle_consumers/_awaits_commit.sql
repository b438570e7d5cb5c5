-- _awaits_commit: returns whether a queue may get jobs from a commit that sends no notification.
--
-- Locks:  as _no_open_producer.
create or replace function _awaits_commit(target queue)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  -- An open producer does not notify if no consumer was idle when it enqueued. Its jobs may also
  -- lie below the head, until maintenance recovers them.
  return exists (
    select from lane l
    where l.id between _first_lane(target.id) and _last_lane(target.id)
      and not _no_open_producer(l.id)
    union all
    select from passed_producer p
    where p.lane_id between _first_lane(target.id) and _last_lane(target.id));
end
$$;
