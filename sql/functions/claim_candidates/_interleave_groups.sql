-- _interleave_groups: returns the ctids of up to n jobs that may run next in the given groups: the
-- first job of each group, then the second of each, and so on.
--
-- Locks:  none. The caller holds the group locks.
-- Notes:  If n does not divide evenly, the remainder goes to random groups.
--         It reads equal shares first, and larger ones only if some groups have too few jobs.
create or replace function _interleave_groups(
  target queue,
  groups text[],
  n integer,
  tail timestamptz,
  clock timestamptz
)
returns tid[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set jit = off
as $$
declare
  share integer := greatest(n - 1, 0) / greatest(cardinality(groups), 1) + 1;
  candidates tid[];
begin
  if target.group_limit = 1 then
    return _first_in_groups(target, groups, tail, clock);
  elsif cardinality(groups) = n then
    return _next_in_groups(target, groups, array_fill(1, array[n]), tail, clock, null);
  end if;
  loop
    candidates := array(
      select u.ctid
      from unnest(groups) g (key)
      cross join unnest(_next_in_groups(target, array[g.key], array[share], tail, clock, null))
        with ordinality u (ctid, idx)
      order by u.idx, random()
      limit n);
    exit when cardinality(candidates) not between share and n - 1;
    share := 4 * share;
  end loop;
  return candidates;
end
$$;
