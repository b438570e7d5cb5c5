-- _slot_holders: returns the ids of the jobs that hold a slot of a group.
--
-- Notes:  Reads the tail in each call, because a holder may be in a lane that was just added.
create or replace function _slot_holders(queue_id bigint, key text, clock timestamptz)
returns bigint[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  tail constant timestamptz := _queue_tail(queue_id, clock);
begin
  return array(select h.id from _holders_in_group(queue_id, key, tail) h);
end
$$;
