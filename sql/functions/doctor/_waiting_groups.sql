-- _waiting_groups: returns the keys of the groups whose jobs may be waiting for a pause or a rate.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  A group that a claim has held has a postponed job, and the jobs of the others are still
--         due in their lanes. It reads 10,000 groups of the first kind, and 1,000 jobs of each
--         lane. A paused group without jobs costs nothing.
create or replace function _waiting_groups(queue_id bigint, clock timestamptz)
returns setof text
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return query
  with recursive held (key, idx) as (
    select '' collate "C", 0
    union all
    select x.group_key, h.idx + 1
    from held h
    cross join lateral (
      select p.group_key from postponed_job p
      where p.queue_id = _waiting_groups.queue_id and p.group_key > h.key
      order by p.group_key
      limit 1
    ) x
    where h.idx < 10000
  )
  select h.key from held h where h.idx > 0
  union
  select due.group_key
  from (
    select distinct i.id from lane i
    where i.id between _first_lane(queue_id) and _last_lane(queue_id)
  ) l
  left join _watermark(l.id) m on m.tail <= clock
  cross join lateral (
    select j.group_key from job j
    where j.lane_id = l.id
      and j.lane_id > 0
      and j.run_at between coalesce(m.tail, '-infinity') and clock
    order by j.run_at, j.id
    limit 1000
  ) due
  where due.group_key is not null;
end
$$;
