-- _rotate_groups: locks and returns the next n runnable groups of a lane in round-robin order,
-- other than those in `excluded`, and moves the lane's cursor past them.
--
-- Locks:  tries the group locks, held until the transaction ends; as _move_group_cursor.
-- Notes:  A round visits the keys in descending order, so ever higher new keys cannot prolong it.
--         Concurrent claims start at the same cursor and skip each other's locked groups.
--         The search ends after one round or max_skipped groups. The next claim continues it.
create or replace function _rotate_groups(
  target queue,
  lane bigint,
  n integer,
  excluded text[],
  tail timestamptz,
  clock timestamptz
)
returns text[]
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashagg = off
set jit = off
as $$
declare
  max_skipped constant integer := 500;
  origin group_cursor;
  bound text collate "C";
  wrapped boolean := false;
  groups text[] := array[]::text[];
  runnable boolean;
  front_keys text[];
  skipped integer := 0;
begin
  select * into origin
  from group_cursor c where c.lane_id = lane order by c.step desc, c.writer desc limit 1;
  bound := coalesce(origin.group_key, '');
  <<search>>
  loop
    for bound, runnable in
      select * from _groups_below(
        target.id, target.group_limit, lane, bound, n + skipped, tail, clock)
    loop
      exit search when wrapped and bound < origin.group_key;
      -- _groups_below misses a tenant's job between older and newer ones of a lower priority. The
      -- first jobs of the lane show it, so it cannot wait forever.
      if not runnable then
        if front_keys is null then
          front_keys := array(
            select distinct j.group_key
            from _lane_heads(target.id, clock) h
            cross join lateral (
              select * from _due_in_lane(h.id, h.head, h.head_id, clock) x where x.ready limit 1000
            ) j
            where h.id = lane
              and exists (
                select from lane l where l.id between _first_lane(target.id) and lane - 1)
              and (target.group_limit > 1
                or exists (select from group_setting s where s.queue_id = target.id)));
        end if;
        if bound = any (front_keys) then
          select l.slots > 1 and l.allowance is distinct from 0 and l.slots > (
            select count(*) from _holders_in_group(target.id, bound, tail) h
            where l.slots < unlimited() and h.lease_until is not null)
          into runnable
          from _group_limits(target, bound, clock) l;
        end if;
      end if;
      if runnable and bound <> all (excluded)
        and pg_try_advisory_xact_lock(_group_lock_key(target.id, bound))
      then
        groups := groups || bound;
        exit search when cardinality(groups) = n;
      else
        skipped := skipped + 1;
        exit search when skipped = max_skipped;
      end if;
    end loop;
    continue when found;
    exit when wrapped;
    wrapped := true;
    -- Any suffix makes the highest key an exclusive upper bound.
    bound := greatest((
      select j.group_key from job j
      where _queue_of(j.lane_id) = target.id
        and j.group_key is not null
        and j.turn <> _turn_holds_slot()
      order by j.group_key desc
      limit 1
    ), (
      select j.group_key from job j
      where _queue_of(j.lane_id) = target.id
        and j.group_key is not null
        and j.turn = _turn_holds_slot()
        and j.run_at >= tail
      order by j.group_key desc
      limit 1
    )) || '+';
  end loop;
  bound := case when skipped = max_skipped then bound else groups[cardinality(groups)] end;
  if bound is not null then
    perform _move_group_cursor(lane, coalesce(origin.step + 1, 0), bound);
  end if;
  return groups;
end
$$;
