-- _backlogged_groups: returns the first groups whose due jobs may be unable to run, in claim
-- order.
--
-- Notes:  Reads only the next n ready jobs of each lane. A group is `large` if at least 100 of them
--         belong to it.
create or replace function _backlogged_groups(
  target queue,
  n integer,
  tail timestamptz,
  clock timestamptz
)
returns table (group_key text, large boolean)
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
  select g.key, g.ready >= 100
  from (
    -- 1. Count those jobs by group. A holder between attempts is ready but has its slot already.
    select r.group_key collate "C" as key, count(*) as ready,
      bool_or(r.turn <> _turn_holds_slot()) as needs_slot
    from _lane_heads(target.id, clock) l
    cross join lateral (
      select * from _due_in_lane(l.id, l.head, l.head_id, clock) j where j.lease_until is null
      limit n
    ) r
    -- This also omits the jobs whose turn is null, which have no group.
    where not _is_parked(r.turn)
    group by 1
    order by max(l.id) desc, min(r.run_at)
  ) g
  -- 2. Keep a group if it has more ready jobs than slots, or is large.
  where g.ready > target.group_limit
    or g.ready >= 100
    -- Also keep it if a holder is running or not due, or has a slot that another job may need.
    or exists (
      select from _holders_in_group(target.id, g.key, tail) h
      where g.needs_slot or h.lease_until is not null or h.run_at > clock
      offset 0)
    -- A dead job can block a group that has no holder.
    or exists (
      select from dead_job d
      where d.queue_id = target.id and d.group_key = g.key and d.blocks
      offset 0)
    -- A parked job stops the later jobs of its group, even if a slot is free.
    or g.needs_slot and (select * from _has_parked_jobs(target.id, g.key))
  limit _max_groups_per_scan();
end
$$;
