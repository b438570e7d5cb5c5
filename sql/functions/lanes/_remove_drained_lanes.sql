-- _remove_drained_lanes: removes up to n lanes of a queue that have no jobs, and returns the count.
--
-- Locks:  the rows of lane and mark (SKIP LOCKED); as _no_open_producer. No producer waits.
-- Notes:  Requires READ COMMITTED. The lane of priority 0 always stays.
create or replace function _remove_drained_lanes(queue_id bigint, n integer)
returns integer
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  ids bigint[];
  locked tid[];
begin
  ids := array(
    select l.id
    from (
      select i.id from lane i
      where i.id between _first_lane(queue_id) and _last_lane(queue_id)
        and i.id <> _lane_id(queue_id)
      group by i.id
    ) l
    left join _watermark(l.id) m on true
    where not exists (
      select from job j
      where j.lane_id = l.id
        and j.lane_id > 0
        and (j.run_at, j.id) >= (coalesce(m.tail, '-infinity'), coalesce(m.tail_id, 0))
      offset 0));
  -- A queue with a few priorities keeps its lanes, so that it never adds one twice.
  if cardinality(ids) <= _max_drained_lanes() then
    return 0;
  -- While an old snapshot is held, claims would still read every deleted row.
  elsif exists (
    select from pg_stat_activity a
    where age(a.backend_xmin) > 10000 and (a.datname = current_database() or a.datid is null))
  then
    return 0;
  end if;

  -- Testing for producers here too spares them the duplicate row that a needless lock causes.
  ids := array(select u.id from unnest(ids) u (id) where _no_open_producer(u.id));
  -- A producer that registers after this lock adds its own row (_add_lane). The second test finds
  -- those that registered before it.
  -- test point: lane lock
  select array_agg(distinct x.id), array_agg(x.ctid) into ids, locked
  from (select l.id, l.ctid from lane l where l.id = any (ids) limit n for update skip locked) x;
  ids := array(select u.id from unnest(ids) u (id) where _no_open_producer(u.id));
  -- The lane of priority 0 receives the flags. A producer can link a job that has just moved to
  -- another priority, and flag its former lane. If that were the queue's only flag, claims would
  -- ignore the link once the lane is removed.
  perform _add_lane(_lane_id(queue_id), l.ordered, l.linked)
  from lane l where l.ctid = any (locked) and (l.ordered or l.linked);
  with removed as (
    delete from lane l
    where l.ctid = any (locked)
      and l.id = any (ids)
      -- This new snapshot sees the jobs of a producer that has just committed.
      and not exists (select from job j where j.lane_id = l.id and j.lane_id > 0 offset 0)
    returning l.id
  )
  select array(select r.id from removed r) into ids;
  delete from mark k
  where k.ctid = any (array(
    select m.ctid
    from mark m
    where m.lane_id = any (ids || array(select _recovery_cursor_id(id) from unnest(ids) id))
    for update skip locked));
  return cardinality(ids);
end
$$;
