-- _groups_below: returns the next n groups with keys below `bound`, in descending order, and
-- whether each has a free slot and a due job in the lane.
--
-- Locks:  none, so `runnable` is an estimate. _next_in_groups decides under the group lock.
-- Raises: nothing.
-- Notes:  The recursive queries read one entry per group of job_line and of job_place, whatever its
--         backlog. They read backward because the entries of a group's finished jobs precede those
--         of its live jobs. Adding 0 to lane_id keeps the planner from using job_claim.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _groups_below(
  queue_id bigint,
  slots integer,
  lane bigint,
  bound text,
  n integer,
  tail timestamptz,
  clock timestamptz
)
returns table (key text, runnable boolean)
language sql
stable
as $$
  with recursive line (key, due, idx) as (
    select bound collate "C", false, 0
    union all
    select x.group_key, x.due, l.idx + 1
    from line l
    cross join lateral (
      select j.group_key, j.run_at <= clock and j.lane_id = lane as due
      from job j
      where _queue_of(j.lane_id) = _groups_below.queue_id
        and j.group_key < l.key
        and j.turn <> _turn_holds_slot()
      order by j.group_key desc
      limit 1
    ) x
    where l.idx < n
  ), holding (key, idx) as (
    select bound collate "C", 0
    union all
    select x.group_key, l.idx + 1
    from holding l
    cross join lateral (
      select h.group_key
      from job h
      where _queue_of(h.lane_id) = _groups_below.queue_id
        and h.group_key < l.key
        and h.group_key >= coalesce((select e.key from line e where e.idx = n), '')
        and h.turn = _turn_holds_slot()
        and h.run_at >= tail
      order by h.group_key desc
      limit 1
    ) x
    where l.idx < n
  )
  select g.key,
    (not g.holds or (
      select own.slots = unlimited() or not exists (
        select from job h
        where _queue_of(h.lane_id) = _groups_below.queue_id
          and h.group_key = g.key
          and h.turn = _turn_holds_slot()
          and h.run_at >= tail
          and (h.lease_until is not null or h.run_at > clock)
        offset own.slots - 1)
      from coalesce((
        select s.group_limit from group_setting s
        where s.queue_id = _groups_below.queue_id and s.group_key = g.key), slots) own (slots)))
    and (g.due
      or g.holds and exists (
        select from job h
        where _queue_of(h.lane_id) = _groups_below.queue_id
          and h.group_key = g.key
          and h.turn = _turn_holds_slot()
          and h.run_at between tail and clock
          and h.lease_until is null
          and h.lane_id + 0 = lane
        offset 0)
      or _group_is_due(_groups_below.queue_id, g.key, lane, tail, clock))
    and not exists (
      select from dead_job d
      where d.queue_id = _groups_below.queue_id and d.group_key = g.key and d.blocks
      offset 0)
  from (
    select u.key, bool_or(u.due) as due, bool_or(u.holds) as holds
    from (
      select l.key, l.due, false as holds from line l where l.idx > 0
      union all
      select l.key, false, true from holding l where l.idx > 0
    ) u
    group by u.key
    order by u.key desc
    limit n
  ) g
$$;
