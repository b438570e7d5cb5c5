-- _pause_end: returns the end of the pause of a queue whose column `paused` is true. It may have
-- passed, and is infinity if the pause has no end.
create or replace function _pause_end(queue_id bigint)
returns timestamptz
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return coalesce(
    (select p.until from queue_pause p where p.queue_id = _pause_end.queue_id), 'infinity');
end
$$;
