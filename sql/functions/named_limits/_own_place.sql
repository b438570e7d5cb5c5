-- _own_place: returns the place of a queue in the lines of its named limits, or null.
--
-- Notes:  Its cost is that for the first limit. The other fields are the same in all lines.
create or replace function _own_place(queue_id bigint, limits text[], clock timestamptz)
returns limit_place
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return (
    select p
    from _limit_state(limits[1], clock) l
    cross join lateral unnest(l.line) p
    where case when p.queue_id = _own_place.queue_id then _is_valid_place(p, clock) end);
end
$$;
