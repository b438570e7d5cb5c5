-- _scan_in_turn: returns the ctids of up to n jobs to claim under round robin.
--
-- Locks:  the rows of ungrouped candidates (SKIP LOCKED); tries up to _max_groups_per_scan group
--         locks; as _rotate_groups and _evaluate_next_in_groups.
-- Notes:  `limited`, `skipped_jobs` and `reached_target` are as in _scan_by_run_time, and `states`
--         is as in _next_within_limits. For each lane, highest priority first:
--         1. Take the ungrouped jobs among the first n, which therefore keep their position.
--         2. Take jobs of the groups that follow the cursor.
--         3. If these are too few, take the other ungrouped jobs and groups among the first 1,000
--            jobs. _rotate_groups can miss a group, which must still precede lower priorities.
create or replace function _scan_in_turn(
  target queue,
  n integer,
  linked boolean,
  limited boolean,
  write_limit bigint,
  out candidates tid[],
  out states group_state[],
  out skipped_jobs integer,
  out reached_target boolean
)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  lane record;
  front record;
  rotating boolean;
  wanted integer;
  share integer;
  groups text[];
  locked text[] := array[]::text[];
  within record;
  taken tid[];
  waiting tid[];
begin
  candidates := array[]::tid[];
  skipped_jobs := 0;
  reached_target := false;
  for lane in
    select l.id, l.head, l.head_id, min(coalesce(l.tail, '-infinity')) over () as tail,
      min(l.id) over () as lowest
    from _lane_heads(target.id, clock) l
    order by l.id desc
  loop
    foreach rotating in array array[true, false] loop
      select count(*) as jobs,
        array_agg(r.ctid) filter (where r.free and r.ctid <> all (candidates)) as free,
        array_agg(r.group_key) filter (where not rotating and r.group_key is not null) as keys
      into front
      from (
        select j.ctid, j.group_key, j.group_key is null and not j.unevaluated as free
        from _due_in_lane(lane.id, lane.head, lane.head_id, clock) j
        where j.ready
        limit case when rotating then n - cardinality(candidates) else 1000 end
      ) r;
      exit when front.jobs = 0;
      if front.free is not null then
        candidates := candidates || _try_lock_ready(front.free, n - cardinality(candidates), clock);
      end if;
      wanted := least(n - cardinality(candidates), _max_groups_per_scan() - cardinality(locked));
      if rotating and wanted > 0 then
        groups := _rotate_groups(target, lane.id, wanted, locked, lane.tail, clock);
      else
        skipped_jobs := skipped_jobs + coalesce(cardinality(front.keys), 0);
        groups := array(
          select k.key
          from (
            select u.key
            from unnest(front.keys) with ordinality u (key, idx)
            group by u.key
            having u.key <> all (locked)
            order by min(u.idx)
            offset 0
          ) k
          where case when _first_in_groups(target, array[k.key], lane.tail, clock) <> '{}'
            then pg_try_advisory_xact_lock(_group_lock_key(target.id, k.key)) end
          limit wanted);
      end if;
      if linked then
        perform _evaluate_next_in_groups(target, groups, write_limit);
      end if;
      -- Read the tail under the group locks: a slot holder may be in a lane that was just added.
      wanted := n - cardinality(candidates);
      if limited then
        -- Start with equal shares, so that the work is not n jobs for each of n groups.
        share := greatest(wanted - 1, 0) / greatest(cardinality(groups), 1) + 1;
        loop
          within := _next_within_limits(
            target, groups, array_fill(share, array[coalesce(cardinality(groups), 0)]),
            _queue_tail(target.id, clock), _now());
          exit when cardinality(within.candidates) not between share and wanted - 1;
          share := 4 * share;
        end loop;
        taken := within.candidates;
        states := states || within.states;
      else
        taken := _interleave_groups(target, groups, wanted, _queue_tail(target.id, clock), _now());
      end if;
      -- A tenant's jobs lend no priority, so those of lower lanes wait for their own turn.
      if lane.id > lane.lowest and (limited or target.group_limit > 1) then
        select coalesce(array_agg(u.ctid) filter (where not j.waits), '{}'),
          waiting || array_agg(u.ctid) filter (where j.waits)
        into taken, waiting
        from unnest(taken) u (ctid)
        cross join lateral (
          select x.lane_id < lane.id and (select * from _is_tenant(target.id, x.group_key))
          from job x where x.ctid = u.ctid
          offset 0
        ) j (waits);
      end if;
      -- Their tenants are locked already, so those jobs follow the turns of the others.
      if not rotating and waiting is not null then
        taken := taken || array(
          select j.ctid from job j where j.ctid = any (waiting) and j.lane_id + 0 = lane.id
          order by _group_position(j), j.id);
      end if;
      candidates := candidates || taken[1:wanted];
      perform _spend_locks(coalesce(cardinality(groups), 0));
      locked := locked || groups;
      reached_target := cardinality(candidates) >= n
        or cardinality(locked) >= _max_groups_per_scan();
      if reached_target then
        return;
      end if;
    end loop;
  end loop;
end
$$;
