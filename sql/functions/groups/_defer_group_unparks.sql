-- _defer_group_unparks: records the groups that have both parked jobs and a free slot. If n is not
-- null, it examines only the next n groups.
--
-- Locks:  the row of group_sweep that it deletes (SKIP LOCKED).
-- Notes:  _retry_unparks processes the records. Such groups arise when alter_queue raises
--         group_limit; sweep also checks for them as a safeguard. The recursive query skips from
--         group to group in the index job_line.
--         If n is null, the limits have changed, and held groups are recorded too: one that was
--         full has no postponed job until a claim meets it.
--         A call that stops after n groups stores its position, and the next call continues there.
--         A call that finds the position locked starts at the first group.
create or replace function _defer_group_unparks(target queue, n bigint default null)
returns void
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
  bound text collate "C";
  keys text[];
begin
  if n = 0 then
    return;
  elsif n is not null then
    with taken as (
      delete from group_sweep c
      where c.ctid = any (array(
        select x.ctid
        from group_sweep x
        where x.queue_id = target.id
        for update skip locked))
      returning c.group_key
    )
    select max(t.group_key) into bound from taken t;
  end if;
  -- Only parked and suspended jobs have an infinite run_at.
  perform
  from lane l
  cross join lateral (
    select from job j
    where j.lane_id = l.id and j.lane_id > 0 and (j.run_at, j.id) >= ('infinity', 0)
    order by j.run_at, j.id
    limit 1
  ) parked
  where l.id between _first_lane(target.id) and _last_lane(target.id)
  limit 1;
  if not found then
    return;
  end if;

  keys := array(
    with recursive line (key) as (
      (
        select j.group_key
        from job j
        where _queue_of(j.lane_id) = target.id
          and j.group_key >= coalesce(bound, '')
          and j.turn <> _turn_holds_slot()
        order by j.group_key
        limit 1
      )
      union all
      select x.group_key
      from line l
      cross join lateral (
        select j.group_key
        from job j
        where _queue_of(j.lane_id) = target.id
          and j.group_key > l.key
          and j.turn <> _turn_holds_slot()
        order by j.group_key
        limit 1
      ) x
    )
    select l.key from line l limit n + 1);
  if cardinality(keys) > n then
    insert into group_sweep (queue_id, writer, group_key)
    values (target.id, pg_current_xact_id()::text::bigint, keys[n + 1]);
    keys := keys[1:n];
  end if;
  insert into passed_over (queue_id, group_key)
  select target.id, g.key
  from unnest(keys) g (key)
  where case when (select * from _has_parked_jobs(target.id, g.key))
    then _free_slots(target, g.key) > 0 or n is null and (
      select l.held_until is not null from _group_limits(target, g.key, clock) l) end;
end
$$;
