-- _remove_drained_lanes: removes up to n lanes of a queue that have no jobs, and returns the count.
--
-- Locks:  the rows of lane and mark (SKIP LOCKED); as _no_open_producer. No producer waits.
-- Raises: nothing.
-- Notes:  Requires READ COMMITTED. The lane of priority 0 always stays. The function removes
--         nothing unless more than 8 other lanes are drained, so a queue with a few priorities
--         never adds a lane twice. It also removes nothing while a snapshot is 10,000 transactions
--         old, because claims would still read every deleted row.
--         1. Lock the rows. A producer that registers later adds its own row (_kept_lane).
--         2. Keep the lanes that have an open producer.
--         3. In a new snapshot, keep those with jobs, which a producer may just have committed.
--         The lane of priority 0 receives the flags `ordered` and `linked` of the locked rows. A
--         producer can read a job's lane, the job can then move to another priority, and the
--         producer then links the job and flags its former lane. Removing that lane must not
--         remove the queue's only flag, because claims would then ignore the link.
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
  if cardinality(ids) <= 8 then
    return 0;
  elsif exists (
    select from pg_stat_activity a
    where age(a.backend_xmin) > 10000 and (a.datname = current_database() or a.datid is null))
  then
    return 0;
  end if;

  -- Testing for producers here too spares them the duplicate row that a needless lock causes.
  ids := array(select u.id from unnest(ids) u (id) where _no_open_producer(u.id));
  -- test point: lane lock
  select array_agg(distinct x.id), array_agg(x.ctid) into ids, locked
  from (select l.id, l.ctid from lane l where l.id = any (ids) limit n for update skip locked) x;
  ids := array(select u.id from unnest(ids) u (id) where _no_open_producer(u.id));
  perform _add_lane(_lane_id(queue_id), l.ordered, l.linked)
  from lane l where l.ctid = any (locked) and (l.ordered or l.linked);
  with removed as (
    delete from lane l
    where l.ctid = any (locked)
      and l.id = any (ids)
      and not exists (select from job j where j.lane_id = l.id and j.lane_id > 0 offset 0)
    returning l.id
  )
  select array(select r.id from removed r) into ids;
  delete from mark k
  where k.ctid = any (array(
    select m.ctid from mark m where m.lane_id = any (ids) for update skip locked));
  return cardinality(ids);
end
$$;
