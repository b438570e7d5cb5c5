-- _waiting_groups: returns the keys of the groups whose jobs may be waiting for a pause or a rate.
--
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
  from _queue_lanes(queue_id, clock) l, _first_jobs(l.id, l.tail, clock, 1000) due
  where due.group_key is not null;
end
$$;
