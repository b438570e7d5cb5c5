-- _next_within_limits: returns the ctids of the jobs that may run next in the given groups, under
-- the pause, rate and number of slots of each.
--
-- Locks:  none. The caller must take the group locks before the calling statement begins.
-- Notes:  `shares` limits the number of jobs from each group. `several` means that a group has more
--         than one slot. The result then has the first job of each group, then the second of each,
--         and so on. `states` has the limits of all the groups, for _count_and_hold_groups.
create or replace function _next_within_limits(
  target queue,
  groups text[],
  shares integer[],
  tail timestamptz,
  clock timestamptz,
  out candidates tid[],
  out several boolean,
  out states group_state[]
)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  alike record;
  limited queue := target;
begin
  candidates := '{}';
  several := false;
  for alike in
    select l.slots, array_agg(l) as states,
      array_agg(g.key) filter (where l.held_until is null) as keys,
      array_agg(least(g.share, l.allowance)) filter (where l.held_until is null) as shares
    from unnest(groups, shares) g (key, share)
    cross join lateral _group_limits(target, g.key, clock) l
    group by l.slots
  loop
    states := states || alike.states;
    continue when alike.keys is null;
    limited.group_limit := alike.slots;
    several := several or alike.slots > 1;
    candidates := candidates || case alike.slots
      when 1 then _first_in_groups(limited, alike.keys, tail, clock)
      else _next_in_groups(limited, alike.keys, alike.shares, tail, clock, null)
    end;
  end loop;
  if several and cardinality(candidates) > 1 then
    candidates := array(
      select u.ctid
      from unnest(candidates) with ordinality u (ctid, idx)
      cross join lateral (select j.group_key from job j where j.ctid = u.ctid offset 0) x
      order by row_number() over (partition by x.group_key order by u.idx), random());
  end if;
end
$$;
