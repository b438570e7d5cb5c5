-- _first_in_groups: returns the ctid of the next runnable job of each group, for group_limit = 1.
--
-- Notes:  A faster form of _next_in_groups for the common case: a group that has only queued jobs
--         and is not blocked runs its first job.
create or replace function _first_in_groups(
  target queue,
  groups text[],
  tail timestamptz,
  clock timestamptz
)
returns tid[]
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  -- One element for each group, which is null unless the common case applies.
  heads constant tid[] := array(
    select
      -- The group has no unparked or parked job. The scan reads backward, because the entries of
      -- finished jobs precede the others; `offset 0` keeps the planner from discarding that order.
      case when not exists (
          select from job j
          where _queue_of(j.lane_id) = target.id
            and j.group_key = g.key
            and j.turn > _turn_holds_slot()
            -- Repeats the predicate of job_line, so that the planner can use that index.
            and j.turn <> _turn_holds_slot()
          order by j.turn desc, _group_position(j) desc, j.id desc
          offset 0)
        -- It has no slot holder.
        and not exists (select from _holders_in_group(target.id, g.key, tail) offset 0)
        -- No dead job blocks it. The inner subquery runs once, and saves the lookup for each group
        -- if no group of the queue is blocked.
        and not exists (
          select from dead_job d
          where exists (select from dead_job x where x.queue_id = target.id and x.blocks)
            and d.queue_id = target.id
            and d.group_key = g.key
            and d.blocks
          offset 0)
      then (
        -- The first queued job that is due. If it is unevaluated, no later job may overtake it.
        select case when not w.unevaluated then w.ctid end
        from _waiting_in_group(target.id, g.key, _turn_queued(), tail, clock) w
        where w.run_at <= clock
          -- An expired job keeps its position only if its death will block the group.
          and (w.expires_at is null or w.expires_at > clock or target.dead_group = 'block')
        limit 1
      ) end
    from unnest(groups) g (key));
begin
  if array_position(heads, null) is null then
    return heads;
  end if;
  -- _next_in_groups decides for the other groups, with a share of one job each.
  return array_remove(heads, null) || _next_in_groups(
    target, array(select u.key from unnest(groups, heads) u (key, first) where u.first is null),
    array_fill(1, array[cardinality(array_positions(heads, null))]), tail, clock, null);
end
$$;
