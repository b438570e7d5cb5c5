-- _group_is_blocked: returns true only if a new job of a group would wait behind parked ones.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Producers call this to choose the payload of a notification. Above READ COMMITTED it
--         reads nothing, because that could make concurrent producers fail to serialize.
create or replace function _group_is_blocked(queue_id bigint, key text)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  if not _is_read_committed() then
    return false;
  end if;
  return (select * from _has_parked_jobs(queue_id, key));
end
$$;
