-- _start_of_done: returns the start of the attempt in which a done or cancelled job ended, or null.
--
-- Notes:  An imported job has the start itself in restore_data. Any other has its last lease.
create or replace function _start_of_done(ended done_job)
returns timestamptz
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  leased job;
begin
  leased.lease_until := (ended.restore_data ->> 'lease_end')::timestamptz;
  if leased.lease_until is null then
    return (ended.restore_data ->> 'started_at')::timestamptz;
  end if;
  leased.id := ended.id;
  leased.token := ended.token;
  leased.lane_id := _lane_id(ended.queue_id);
  leased.settings := ended.settings;
  leased.worker := ended.worker;
  leased.visibility_timeout := (ended.restore_data ->> 'visibility_timeout')::interval;
  return (select s.started_at from _attempt_start(leased) s);
end
$$;
