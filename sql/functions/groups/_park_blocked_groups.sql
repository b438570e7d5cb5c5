-- _park_blocked_groups: parks the due jobs of groups without a free slot, so that claims skip them.
-- It handles up to n jobs per group, within write_limit, and returns whether it parked or unparked
-- any job.
--
-- Locks:  the rows of slot holders and blocking dead jobs (SKIP LOCKED); as _try_share_limits,
--         _first_job_is_locked, _park_group_jobs, _hold_group, _free_tenant_slots,
--         _yield_slot_to_children and _unpark_group_jobs. It tests the group locks, and keeps at
--         most 16.
-- Notes:  A job may be parked only if some later transaction is certain to unpark it. For each
--         backlogged group:
--         0. If the group is paused or exhausted, call _hold_group instead of the other steps.
--         1. If a dead job blocks the group, lock that row and continue with step 5.
--         2. If slots are free, unpark jobs instead. The limit was raised, or an earlier unpark
--            skipped a locked row. But if a row lock on the first job stops a large backlog,
--            record the group in passed_over and continue with step 5.
--         3. Lock the slot holders and set awaited. A transaction that deletes one waits for this
--            one and then sees the parked jobs. The flag is rewritten even if it is set, so that a
--            deleter with an older snapshot fails with 40001 instead of missing them.
--         4. If a holder is locked, it may be ending. Skip the group or record it in passed_over.
--         5. Park the jobs. These include excess holders, which remain when the batch of a
--            sequence is retried or released.
--         The rows locked in step 1 or 3 keep the group full, so no claim can assign a slot. The
--         group lock is needed only if the group may not be full or has excess holders.
--         `in_sweep` treats running holders as locked, so that their acks and heartbeats do not
--         wait for a long transaction.
create or replace function _park_blocked_groups(
  target queue,
  n integer,
  write_limit bigint,
  in_sweep boolean default false
)
returns boolean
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
  tail constant timestamptz := _queue_tail(target.id, clock);
  keys text[];
  are_large boolean[];
  min_per_group constant integer := 100;
  changing boolean;
  slots integer;
  held boolean;
  changed boolean := false;
  backlog_key text;
  large boolean;
  lock_key bigint;
  holders bigint[];
  excess bigint[];
  locked bigint;
  contended integer := 0;
  max_locks constant integer := 16;
  locks_left integer := max_locks;
  free loose_end[] := array[]::loose_end[];
begin
  select array_agg(g.group_key), array_agg(g.large) into keys, are_large
  from _backlogged_groups(target, n, tail, clock) g;
  if keys is null then
    return false;
  end if;
  -- The groups share the writes, so that the front of the lane is cleared first. A smaller share
  -- would spend most of the time on the steps that precede the parking.
  n := least(n, greatest(_writes_until(write_limit) / cardinality(keys), min_per_group))::integer;
  -- test point: park backlog lock
  changing := not _try_share_limits(target.id);
  select * into target from queue q where q.id = target.id and q.current;
  if not found then
    return false;
  end if;
  for backlog_key, large, slots, held in
    select g.key, g.is_large, l.slots, l.held_until is not null
    from unnest(keys, are_large) g (key, is_large)
    cross join lateral _group_limits(target, g.key, clock) l
  loop
    -- The flags of step 3 alone must not end the pass, or each claim would stop at the same group.
    exit when changed and _writes_until(write_limit) = 0;
    lock_key := _group_lock_key(target.id, backlog_key);
    continue when not _lock_is_free(lock_key);
    if held then
      continue when locks_left = 0 or not pg_try_advisory_xact_lock(lock_key);
      locks_left := locks_left - 1;
      changed := _hold_group(target, backlog_key, n) or changed;
      continue;
    end if;
    -- A group with unlimited slots is never full, and can have any number of holders.
    holders := case slots when unlimited() then '{}'
      else _slot_holders(target.id, backlog_key, clock) end;
    -- Only running jobs keep a tenant full. Its other holders were released without a delay, or
    -- date from a time when the group had one slot.
    if slots > 1 and cardinality(holders) >= slots then
      perform _free_tenant_slots(holders);
      holders := _slot_holders(target.id, backlog_key, clock);
    end if;
    excess := '{}';
    if slots = 1 and cardinality(holders) > 1 and locks_left > 0
      and _excess_slot_holders(holders, slots) <> '{}'
    then
      continue when not pg_try_advisory_xact_lock(lock_key);
      locks_left := locks_left - 1;
      holders := _slot_holders(target.id, backlog_key, clock);
      excess := _excess_slot_holders(holders, slots);
    end if;
    perform
    from dead_job d
    where d.queue_id = target.id and d.group_key = backlog_key and d.blocks
    for share skip locked;
    if found then
      excess := _slot_holders(target.id, backlog_key, clock);
    elsif cardinality(holders) < slots then
      if not (large and locks_left > 0
        and _first_job_is_locked(target.id, backlog_key, tail, clock))
      then
        free := free || _slot_item(target.id, backlog_key);
        continue;
      end if;
      continue when not pg_try_advisory_xact_lock(lock_key);
      locks_left := locks_left - 1;
      insert into passed_over (queue_id, group_key) values (target.id, backlog_key);
    else
      -- test point: flag slot holders
      update job j
      set awaited = true
      where j.id = any (array(
        select x.id
        from job x
        where x.id = any (holders)
          and x.id <> all (excess)
          and (x.turn = _turn_holds_slot() or x.lease_until is not null)
          and not (in_sweep and x.lease_until is not null)
        for no key update skip locked));
      get diagnostics locked = row_count;
      if locked < cardinality(holders) - cardinality(excess) then
        -- A large backlog hides other groups from claims: park it, and let maintenance recheck.
        contended := contended + 1;
        continue when not (large or in_sweep) and contended < 100 or locks_left = 0;
        continue when not pg_try_advisory_xact_lock(lock_key);
        locks_left := locks_left - 1;
        insert into passed_over (queue_id, group_key) values (target.id, backlog_key);
      end if;
    end if;
    -- A claim that took the group lock after the first test may not have seen a full group.
    continue when not _lock_is_free(lock_key);
    if _park_group_jobs(target, backlog_key, excess, n, tail, clock) then
      changed := true;
      -- The holder may have gained a child in this group since its wait began.
      perform _yield_slot_to_children(h) from unnest(holders) h where slots = 1;
      if changing then
        insert into passed_over (queue_id, group_key) values (target.id, backlog_key);
      end if;
    end if;
  end loop;
  if cardinality(free) > 0 and _unpark_group_jobs(free) > 0 then
    changed := true;
  end if;
  perform _spend_locks(max_locks - locks_left);
  if changed then
    perform _record_progress(target.id);
  end if;
  return changed;
end
$$;
