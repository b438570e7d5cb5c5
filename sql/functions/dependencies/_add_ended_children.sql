-- _add_ended_children: gives new jobs the outcomes of children that ended in another system.
--
-- Locks:  the jobs' rows, which the caller already holds.
-- Notes:  Each child gets an unused job id, so it resembles a child that left no history.
create or replace function _add_ended_children(ids bigint[], children jsonb)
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
  perform _add_lane(j.lane_id, linked => true) from job j where j.id = any (ids);
  insert into link (job_id, on_id, child, outcome, result, error)
  select u.id, _next_job_id(), true, c.value ->> 'outcome', c.value -> 'result',
    left(c.value ->> 'error', 8192)
  from unnest(ids) u (id), jsonb_array_elements(children) with ordinality c (value, place)
  order by u.id, c.place;
  perform _flag_linked(ids);
end
$$;
