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
  crowded text;
  many boolean;
  blocked boolean;
  holders bigint[];
  surplus bigint[];
  locked bigint;
  unsure integer := 0;
  free loose_end[] := array[]::loose_end[];
begin
  for crowded, many in
    select g.key, g.ready >= 100
    from (
      select r.group_key collate "C" as key, count(*) as ready, bool_or(r.turn <> _turn_holds_slot()) as new_ones
      from (select distinct l.id from lane l
        where l.id between _first_lane(target.id) and _last_lane(target.id)) lane
      left join _watermark(lane.id) m on m.head <= clock
      cross join lateral (
        select lane.id as lane_id, j.run_at, j.group_key, j.turn
        from job j
        where j.lane_id = lane.id
          and j.lane_id > 0
          and (j.run_at, j.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
          and j.run_at <= clock
          and j.lease_until is null
        order by j.run_at, j.id
        limit n
      ) r
      where not _is_parked(r.turn)
      group by 1
      order by max(r.lane_id) desc, min(r.run_at)
    ) g
    where g.ready > target.group_limit
      or exists (
        select from job h
        where _queue_of(h.lane_id) = target.id
          and h.group_key = g.key
          and h.turn = _turn_holds_slot()
          and h.run_at >= tail
          and (g.new_ones or h.lease_until is not null or h.run_at > clock)
        offset 0)
      or exists (
        select from dead_job d
        where d.queue_id = target.id and d.group_key = g.key and d.blocks
        offset 0)
      or g.new_ones and exists (
        select from job w
        where _queue_of(w.lane_id) = target.id and w.group_key = g.key and w.turn = _turn_parked_group()
        offset 0)
    limit 250
  loop
    continue when not pg_try_advisory_xact_lock(_group_lock_key(target.id, crowded));
    holders := array(
      select h.id
      from job h
      where _queue_of(h.lane_id) = target.id
        and h.group_key = crowded
        and h.turn = _turn_holds_slot()
        and h.run_at >= tail);
    perform
    from dead_job d
    where d.queue_id = target.id and d.group_key = crowded and d.blocks
    for share skip locked;
    blocked := found;
    surplus := case when blocked then holders
      when cardinality(holders) > target.group_limit then _excess_slot_holders(holders, target.group_limit) end;
    if not blocked then
      if cardinality(holders) < target.group_limit then
        free := free || array(
          select row(0, target.id, null, crowded, true)::loose_end
          from generate_series(cardinality(holders) + 1, target.group_limit));
        continue;
      end if;
      -- test point: flag slot holders
      update job j
      set awaited = true
      where j.id = any (array(
        select x.id
        from job x
        where x.id = any (holders)
          and (x.id = any (surplus)) is not true
          and (x.turn = _turn_holds_slot() or x.lease_until is not null)
        for no key update skip locked));
      get diagnostics locked = row_count;
      if locked < cardinality(holders) - coalesce(cardinality(surplus), 0) then
        -- Many would hide other groups from claims. Somebody looks at this one in a second.
        unsure := unsure + 1;
        continue when not many and unsure < 100;
        insert into passed_over (queue_id, group_key) values (target.id, crowded);
      end if;
    end if;
    -- test point: park group jobs
    update job j
    set turn = _turn_parked_group(), resume_at = coalesce(j.resume_at, j.run_at), run_at = 'infinity'
    where j.id = any (array(
        select x.id
        from job x
        where _queue_of(x.lane_id) = target.id
          and x.group_key = crowded
          and x.turn = _turn_queued()
          and coalesce(x.resume_at, x.run_at) >= tail
          and coalesce(x.resume_at, x.run_at) <= clock
          and x.run_at <= clock
          and x.lease_until is null
        order by coalesce(x.resume_at, x.run_at), x.id
        limit n
        for update skip locked
      ) || array(
        select x.id
        from job x
        where _queue_of(x.lane_id) = target.id
          and x.group_key = crowded
          and x.turn = _turn_unparked()
          and x.run_at <= clock
          and x.lease_until is null
        for update skip locked
      ) || array(
        select x.id
        from job x
        where x.id = any (surplus)
          and x.turn = _turn_holds_slot()
          and x.run_at <= clock
          and x.lease_until is null
        for update skip locked
      ));
    changed := changed or found;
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
