-- _park_group_backlog: brings order into groups whose due jobs claims have to pass: those of a group without a
-- free place wait out of their way, at most n of each group. Looks at the next n of each lane.
--
-- Locks:  advisory locks on groups until the transaction ends, only tried; the rows of those that
--         have the places, and of the jobs, skipping those that others hold.
-- Raises: nothing.
-- Notes:  A job may only wait if whoever ends the wait will see it. So those that have the places
--         are locked and marked as awaited first: who removes one of them waits for this
--         transaction and then looks who waits (_unpark_group_jobs). One that is just being removed cannot
--         be locked, and nobody is left waiting for it. They are marked each time anew, so that a
--         remover with an older snapshot fails (40001) instead of missing somebody. A dead job that
--         blocks its group is relied on in the same way.
--         Of a run of one group (claim_group) that was given back, those behind the first one are
--         in the way, too.
--         Where a place is free although some wait, the first of them are let go: the limit was
--         raised, or whoever was to let them go met a row that somebody else held.
create or replace function _park_group_backlog(target queue, n integer)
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
  changed boolean := false;
  backlog_key text;
  large boolean;
  blocked boolean;
  holders bigint[];
  excess bigint[];
  locked bigint;
  contended integer := 0;
  free loose_end[] := array[]::loose_end[];
begin
  for backlog_key, large in
    select * from _backlogged_groups(target, n, tail, clock)
  loop
    continue when not pg_try_advisory_xact_lock(_group_lock_key(target.id, backlog_key));
    holders := array(
      select h.id
      from job h
      where _queue_of(h.lane_id) = target.id
        and h.group_key = backlog_key
        and h.turn = _turn_holds_slot()
        and h.run_at >= tail);
    perform
    from dead_job d
    where d.queue_id = target.id and d.group_key = backlog_key and d.blocks
    for share skip locked;
    blocked := found;
    excess := case when blocked then holders
      when cardinality(holders) > target.group_limit
        then _excess_slot_holders(holders, target.group_limit) end;
    if not blocked then
      if cardinality(holders) < target.group_limit then
        free := free || array_fill(
          _slot_item(target.id, backlog_key), array[target.group_limit - cardinality(holders)]);
        continue;
      end if;
      -- test point: flag slot holders
      update job j
      set awaited = true
      where j.id = any (array(
        select x.id
        from job x
        where x.id = any (holders)
          and (x.id = any (excess)) is not true
          and (x.turn = _turn_holds_slot() or x.lease_until is not null)
        for no key update skip locked));
      get diagnostics locked = row_count;
      if locked < cardinality(holders) - coalesce(cardinality(excess), 0) then
        -- Many would hide other groups from claims. Somebody looks at this one in a second.
        contended := contended + 1;
        continue when not large and contended < 100;
        insert into passed_over (queue_id, group_key) values (target.id, backlog_key);
      end if;
    end if;
    if _park_group_jobs(target, backlog_key, excess, n, tail, clock) then
      changed := true;
    end if;
  end loop;
  if cardinality(free) > 0 and _unpark_group_jobs(free) > 0 then
    changed := true;
  end if;
  return changed;
end
$$;

comment on function _park_group_backlog is
  'Lets due jobs of groups without a free place wait for those that have them; answers whether it '
  'changed anything. Private.';
