-- _groups_below: returns the next n groups with keys below `bound`, in descending order, and
-- whether each has a free slot and a due job in the lane. It serves the round robin of
-- _rotate_groups.
--
-- Locks:  none, so `runnable` is an estimate. _next_in_groups decides under the group lock.
-- Notes:  The recursive queries read one index entry per group, whatever its backlog. They read
--         backward, so that they meet a group's live jobs before the entries of its finished jobs.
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
  -- 1. Find the next n keys in job_line, which has all jobs of a group except its slot holders.
  -- `due` describes the one job that was read. If it is true, step 3 saves a lookup.
  with recursive line_keys (key, due, idx) as (
    select bound collate "C", false, 0
    union all
    select x.group_key, x.due, l.idx + 1
    from line_keys l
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
  ), holder_keys (key, idx) as (
    -- 2. Do the same in job_place, because a group may have only slot holders.
    select bound collate "C", 0
    union all
    select x.group_key, l.idx + 1
    from holder_keys l
    cross join lateral (
      select h.group_key
      from job h
      where _queue_of(h.lane_id) = _groups_below.queue_id
        and h.group_key < l.key
        -- If step 1 found n keys, no lower key can be in the result.
        and h.group_key >= coalesce((select e.key from line_keys e where e.idx = n), '')
        and h.turn = _turn_holds_slot()
        and h.run_at >= tail
      order by h.group_key desc
      limit 1
    ) x
    where l.idx < n
  )
  -- 3. Test each of the n highest keys.
  select g.key,
    -- The group is full if at least as many holders as it has slots are running, or in a sequence
    -- not yet due. The offset finds a row only then.
    (not g.has_holder or (
      select own.slots = unlimited() or not exists (
        select from _holders_in_group(_groups_below.queue_id, g.key, tail) h
        where h.lease_until is not null or h.run_at > clock and own.slots = 1
        offset own.slots - 1)
      from coalesce((
        select s.group_limit from group_setting s
        where s.queue_id = _groups_below.queue_id and s.group_key = g.key), slots) own (slots)))
    -- A job is due in this lane: the one from step 1, a holder between attempts, or the first
    -- queued or unparked job.
    and (g.due
      or g.has_holder and exists (
        select from _holders_in_group(_groups_below.queue_id, g.key, tail) h
        where h.run_at <= clock
          and h.lease_until is null
          -- Adding 0 keeps the planner from using job_claim.
          and h.lane_id + 0 = lane
        offset 0)
      or _group_is_due(_groups_below.queue_id, g.key, lane, tail, clock))
    -- No dead job blocks the group.
    and not exists (
      select from dead_job d
      where d.queue_id = _groups_below.queue_id and d.group_key = g.key and d.blocks
      offset 0)
  from (
    select u.key, bool_or(u.due) as due, bool_or(u.has_holder) as has_holder
    from (
      select l.key, l.due, false as has_holder from line_keys l where l.idx > 0
      union all
      select l.key, false, true from holder_keys l where l.idx > 0
    ) u
    group by u.key
    order by u.key desc
    limit n
  ) g
$$;
