-- _next_in_groups: returns the ctids of the jobs that may run next in the given groups. The
-- statement here is for sequences.
--
-- Locks:  none. The caller must take the group locks before the calling statement begins.
-- Notes:  Returns ctids instead of ids, because a replaced job keeps its id but can change its
--         group.
--         If `shares` is not null, it limits the number of jobs from each group.
--         If `run` is not null, a group with a free slot returns a batch of up to that many jobs
--         for claim_group, in which null stands for a job that cannot run yet.
--         A candidate is `ready` if it can be leased now. One that is not ready still uses a slot.
--         A candidate `stops` its group if no later job may overtake it. That happens when
--         unparking or evaluation has skipped its locked row, while later jobs are ready.
--         docs/internals/job-states.md defines holders, the values of `turn`, and evaluation.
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
  next_jobs tid[];
begin
  if target.group_limit > 1 then
    return _next_in_tenants(target, groups, shares, tail, clock, run);
  end if;
  next_jobs := array(
    select case when chosen.ready then chosen.ctid end
    from unnest(groups, shares) g (key, share)
    -- 1. Test whether the slot is free. The slot of a holder without a lease counts as free,
    -- because that holder is a candidate in step 2.
    cross join lateral (
      select array_agg(holder.ctid) filter (where holder.unleased) as unleased_holders,
        count(*) filter (where not holder.unleased) = 0 as is_free
      from (
        select h.ctid, h.lease_until is null as unleased
        from _holders_in_group(target.id, g.key, tail) h
        union all
        -- A dead job that blocks the group takes the slot. The subquery runs once, and saves the
        -- lookup for each group if no group of the queue is blocked.
        select null, false as unleased
        from dead_job d
        where exists (select from dead_job x where x.queue_id = target.id and x.blocks)
          and d.queue_id = target.id and d.group_key = g.key and d.blocks
      ) holder
    ) slots
    -- 2. Read the first candidates in each state. The holders come from step 1. job_line sorts
    -- the other three states separately, so each needs its own scan.
    cross join lateral (
      select ranked.ctid, ranked.ready
      from (
        select candidate.ctid, candidate.ready,
          bool_or(candidate.stops) over (
            order by candidate.started desc, candidate.group_position, candidate.id
            rows unbounded preceding
          ) as stopped
        from (
          (
            -- Holders between attempts. One that is not ready keeps the slot.
            select j.ctid, j.id, _has_started(j.token) as started,
              _group_position(j) as group_position,
              j.run_at <= clock and not _needs_evaluation(j.linked, j.children) as ready,
              false as stops
            from job j
            where j.ctid = any (slots.unleased_holders)
          )
          union all
          (
            -- Queued jobs that are due. An unevaluated one may be able to run, so no later job may
            -- overtake it.
            select w.ctid, w.id, w.started, w.group_position,
              not w.unevaluated and (w.expires_at <= clock) is not true as ready,
              w.unevaluated as stops
            from _waiting_in_group(target.id, g.key, _turn_queued(), tail, clock) w
            where w.run_at <= clock
              -- In this scan and the next two, an expired job counts only if its death will block
              -- the group.
              and (w.expires_at is null or w.expires_at > clock or target.dead_group = 'block')
            limit coalesce(run, 1)
          )
          union all
          (
            -- Unparked jobs. One that was unparked for a time after `clock` stops the group until
            -- then.
            select w.ctid, w.id, w.started, w.group_position,
              w.run_at <= clock and not w.unevaluated
                and (w.expires_at <= clock) is not true as ready,
              w.run_at > clock or w.unevaluated as stops
            from _waiting_in_group(target.id, g.key, _turn_unparked(), tail, 'infinity') w
            where least(w.group_position, w.run_at) <= clock
              and (w.expires_at is null or w.expires_at > clock or target.dead_group = 'block')
            limit coalesce(run, 1)
          )
          union all
          (
            -- Jobs that are parked for a slot. They must be unparked before a later job runs.
            select w.ctid, w.id, false as started, w.group_position, false as ready, true as stops
            from _waiting_in_group(target.id, g.key, _turn_parked_group(), tail, 'infinity') w
            where w.expires_at is null or w.expires_at > clock or target.dead_group = 'block'
            limit coalesce(run, 1)
          )
        ) candidate
        -- 3. Give the slot to the first candidate, or to a batch. Started jobs come first, because
        -- other jobs may wait for them.
        order by candidate.started desc, candidate.group_position, candidate.id
        limit case when slots.is_free then coalesce(run, 1) else 0 end
      ) ranked
      -- 4. Omit the first job that stops the group, and all later ones. A batch keeps the other
      -- jobs that are not ready, so that the caller can end it there.
      where not ranked.stopped and (ranked.ready or run is not null)
      limit g.share
    ) chosen);
  return case when run is null then array_remove(next_jobs, null) else next_jobs end;
end
$$;
