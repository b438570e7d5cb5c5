-- _limits_of_queues: returns the sorted names of the named limits that any of the queues uses.
create or replace function _limits_of_queues(queue_ids bigint[])
returns text[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return array(
    select distinct unnest(l.names) collate "C"
    from unnest(queue_ids) n (id)
    -- A drop leaves the options that were locked.
    cross join lateral (select from queue v where v.id = n.id and v.current offset 0) q
    cross join lateral (select * from _queue_limits(n.id) offset 0) l (names)
    order by 1);
end
$$;
