-- _next_in_groups: returns the ctids of the jobs that may run next in the given groups.
--
-- Locks:  none. The caller must take the group locks before the calling statement begins.
-- Raises: nothing.
-- Notes:  Returns ctids instead of ids, because a replaced job keeps its id but can change its
--         group.
--         Jobs that have run before come first, because other jobs may wait for them. The rest
--         follow in group order. The following jobs occupy a slot but are not returned:
--         * a slot holder that is not due;
--         * an expired job, if its death will block the group.
--         A job that is parked for a slot, was unparked for a time after `clock`, or has
--         unevaluated dependencies `stops` its group: neither it nor a later job is returned. A row
--         lock can leave a job in these states while later jobs are ready.
--         If `shares` is not null, it limits the number of jobs from each group.
--         If `run` is not null, a group with a free slot returns a batch of that size, in which
--         null stands for a job that cannot run yet.
--         A group with unlimited slots can have many holders. Only those that have been due
--         longest are read: _holder_lookahead more than the group may return.
create or replace function _next_in_groups(
  target queue,
  groups text[],
  shares integer[],
  tail timestamptz,
  clock timestamptz,
  run integer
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
  heads constant tid[] := array(
    select case when heads.ready then heads.ctid end
    from unnest(groups, shares) g (key, share)
    cross join lateral (
      select array_agg(holder.ctid) filter (where holder.waits) as waiting,
        target.group_limit - coalesce(sum(holder.slots) filter (where not holder.waits), 0) as free
      from (
        (
          select j.ctid, j.lease_until is null as waits, 1 as slots
          from job j
          where _queue_of(j.lane_id) = target.id
            and j.group_key = g.key
            and j.turn = _turn_holds_slot()
            and j.run_at >= tail
            and j.run_at <= case target.group_limit when unlimited() then clock else 'infinity' end
            and (j.lease_until is null or target.group_limit < unlimited())
          order by j.run_at
          limit case target.group_limit
            when unlimited() then coalesce(run, g.share) + _holder_lookahead()::bigint end
        )
        union all
        select null, false, target.group_limit
        from dead_job d
        where exists (select from dead_job x where x.queue_id = target.id and x.blocks)
          and d.queue_id = target.id and d.group_key = g.key and d.blocks
      ) holder
    ) slots
    cross join lateral (
      select first.ctid, first.ready
      from (
        select l.ctid, l.ready,
          bool_or(l.stops) over (order by l.begun desc, l.due, l.id rows unbounded preceding)
            as stopped
        from (
          (
            select j.ctid, j.id, _has_started(j.token) as begun,
              coalesce(j.resume_at, j.run_at) as due,
              j.run_at <= clock and not _needs_evaluation(j.linked, j.children) as ready,
              false as stops
            from job j
            where j.ctid = any (slots.waiting)
          )
          union all
          (
            select j.ctid, j.id, _has_started(j.token), coalesce(j.resume_at, j.run_at) as due,
              not _needs_evaluation(j.linked, j.children) and (j.expires_at <= clock) is not true,
              _needs_evaluation(j.linked, j.children)
            from job j
            where _queue_of(j.lane_id) = target.id
              and j.group_key = g.key
              and j.turn = _turn_queued()
              and coalesce(j.resume_at, j.run_at) >= tail
              and coalesce(j.resume_at, j.run_at) <= clock
              and j.run_at <= clock
              and (j.expires_at is null or j.expires_at > clock or target.dead_group = 'block')
            order by due, j.id
            limit coalesce(run, least(target.group_limit, g.share + 10::bigint))
          )
          union all
          (
            select j.ctid, j.id, _has_started(j.token), coalesce(j.resume_at, j.run_at) as due,
              j.run_at <= clock
                and not _needs_evaluation(j.linked, j.children)
                and (j.expires_at <= clock) is not true,
              j.run_at > clock or _needs_evaluation(j.linked, j.children)
            from job j
            where _queue_of(j.lane_id) = target.id
              and j.group_key = g.key
              and j.turn = _turn_unparked()
              and least(j.resume_at, j.run_at) <= clock
              and (j.expires_at is null or j.expires_at > clock or target.dead_group = 'block')
            order by due, j.id
            limit coalesce(run, least(target.group_limit, g.share + 10::bigint))
          )
          union all
          (
            select j.ctid, j.id, false, coalesce(j.resume_at, j.run_at) as due, false, true
            from job j
            where _queue_of(j.lane_id) = target.id
              and j.group_key = g.key
              and j.turn = _turn_parked_group()
              and (j.expires_at is null or j.expires_at > clock or target.dead_group = 'block')
            order by due, j.id
            limit coalesce(run, least(target.group_limit, g.share + 10::bigint))
          )
        ) l
        order by l.begun desc, l.due, l.id
        limit case when slots.free > 0 then coalesce(run, slots.free) else 0 end
      ) first
      where not first.stopped and (first.ready or run is not null)
      limit g.share
    ) heads);
begin
  return case when run is null then array_remove(heads, null) else heads end;
end
$$;
