-- _choose_candidates: selects the jobs that one round of _lease_in_rounds should try to lease.
--
-- Locks:  as _scan_by_run_time or _scan_in_turn, _evaluate_dependencies, _choose_batch and
--         _try_lock_ready.
-- Notes:  The caller leases `free` (ids of ungrouped jobs) and then `candidates`, in order, until
--         it has n jobs. `clock` is the start of the leases. `skipped_jobs` and `reached_target`
--         are as in _scan_by_run_time. `jobs_may_remain` means that the scan stopped early or made
--         further jobs claimable.
--         If a group of the queue may be paused or have a rate or limits of its own, `states` has
--         those of the locked groups, and `ids` and `keys` the ids and groups of the candidates.
--         The caller must then call _count_and_hold_groups.
create or replace function _choose_candidates(
  target queue,
  n integer,
  max_bytes bigint,
  linked boolean,
  together boolean,
  round integer,
  write_limit bigint,
  inout use_round_robin boolean,
  out free bigint[],
  out candidates tid[],
  out clock timestamptz,
  out skipped_jobs integer,
  out reached_target boolean,
  out jobs_may_remain boolean,
  out states group_state[],
  out ids bigint[],
  out keys text[]
)
language plpgsql
volatile
set search_path from current
as $$
declare
  -- One statement, because most queues have none of these rows.
  features constant text[] := array(
    select o.name from queue_option o where o.queue_id = target.id and o.value <> '"fifo"'
    union all
    (select 'group_setting' from group_setting s where s.queue_id = target.id limit 1));
  limited constant boolean := features && '{group_rate_limit,group_setting}';
  front record;
  within record;
  several boolean := target.group_limit > 1;
  shares integer[];
  ungrouped bigint[];
  tail timestamptz;
begin
  -- 1. Lock groups and select their next jobs. Round robin leaves a batch of ungrouped jobs for
  -- claim_group to the next round, which scans in order.
  if use_round_robin or round = 1 and 'group_order' = any (features) then
    use_round_robin := true;
    front := _scan_in_turn(
      target, case when together then 1 else n end, linked, limited, write_limit);
    free := '{}';
    candidates := front.candidates;
    states := front.states;
    jobs_may_remain := true;
    clock := _now();
    tail := case when together then _queue_tail(target.id, clock) end;
  else
    clock := _now();
    front := _scan_by_run_time(target, n, together, round, limited, write_limit);
    perform _spend_locks(cardinality(front.groups));
    free := front.free;
    -- Read the tail under the group locks: a slot holder may be in a lane that was just added.
    tail := _queue_tail(target.id, clock);
    jobs_may_remain := front.reached_target;
    if cardinality(front.unevaluated) > 0 then
      jobs_may_remain :=
        _evaluate_dependencies(front.unevaluated[1:1000], write_limit) > 0 or jobs_may_remain;
    end if;
    if linked then
      perform _evaluate_next_in_groups(target, front.groups, write_limit);
    end if;
    -- test point: grouped claim clock
    clock := _now();
    -- The scan's snapshot preceded the group locks, so the jobs are selected in a new one.
    if limited or several then
      shares := case when front.reached_target then front.shares
        else array_fill(n, array[cardinality(front.groups)]) end;
      if limited then
        within := _next_within_limits(target, front.groups, shares, tail, clock);
        candidates := within.candidates;
        several := within.several;
        states := within.states;
      else
        candidates := _next_in_groups(target, front.groups, shares, tail, clock, null);
      end if;
    else
      candidates := _first_in_groups(target, front.groups, tail, clock);
    end if;
    if round > 2 or several and cardinality(free) + cardinality(candidates) > 1 then
      -- A widened scan or a group with several slots can yield more than n candidates.
      candidates := _merge_candidates(free, candidates);
      ungrouped := free;
      free := '{}';
    end if;
  end if;
  -- 2. For claim_group, replace the candidates with one batch.
  if together and cardinality(candidates) > 0 then
    candidates := _choose_batch(target, candidates, ungrouped, n, tail, clock);
    clock := _now();
  end if;
  -- 3. Keep the first candidates, up to max_bytes. They are locked first, so that the jobs of other
  -- claims do not count.
  if n > 1 and max_bytes is not null then
    if cardinality(free) > 0 then
      candidates := _merge_candidates(free, candidates);
      free := '{}';
    end if;
    candidates := _trim_to_bytes(_try_lock_ready(candidates, n, clock), max_bytes);
  end if;
  skipped_jobs := front.skipped_jobs;
  reached_target := front.reached_target;
  if states is not null then
    select array_agg(j.id), array_agg(j.group_key) into ids, keys
    from job j where j.ctid = any (candidates);
  end if;
end
$$;
