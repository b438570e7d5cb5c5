-- _notify_running: tells workers which running jobs the caller is about to end.
--
-- Locks:  none. The caller has locked the job rows.
-- Notes:  A notification only makes the job's worker renew the lease early. So all installations
--         can share the channel, and a forged notification ends no job.
create or replace function _notify_running(ids bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  perform pg_notify('pgq_ended', j.id::text)
  from job j
  where j.id = any (ids)
    and j.lease_until is not null
    and (select q.notify from queue q where q.id = _queue_of(j.lane_id) and q.current) is not false;
end
$$;
