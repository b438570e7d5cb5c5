-- _next_in_groups: the jobs that may run next in groups whose locks the caller holds: where their
-- rows are, for a job that is replaced meanwhile may be of another group.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Sees what its caller's statement sees, which must have begun under the locks. First come
--         those that have begun before: others may be waiting for them. Then the line. Who is not
--         due, or waits to be let go (_park_group_backlog), or was let go after the clock was read, keeps the
--         place from those behind, and so does who may have to wait for other jobs and has not been
--         judged (_evaluate_group_heads). So does who has expired, if its death will block the group.
--         shares: at most so many of each; null: as may be. run: so many at once, if there is a
--         place at all; null in the place of one that cannot run yet.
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
      select case when count(*) < target.group_limit
        then coalesce(run, target.group_limit - count(*)) else 0 end as free
      from (
        select
        from job j
        where _queue_of(j.lane_id) = target.id
          and j.group_key = g.key
          and j.turn = _turn_holds_slot()
          and j.run_at >= tail
          and j.lease_until is not null
        union all
        select
        from dead_job d
        cross join generate_series(1, target.group_limit)
        where exists (select from dead_job x where x.queue_id = target.id and x.blocks)
          and d.queue_id = target.id and d.group_key = g.key and d.blocks
      ) holder
    ) slots
    cross join lateral (
      select first.ctid, first.ready
      from (
        select l.ctid, l.ready
        from (
          (
            select j.ctid, j.id, j.token > 0 as begun, coalesce(j.resume_at, j.run_at) as due,
              j.run_at <= clock and not _needs_evaluation(j.linked, j.children) as ready
            from job j
            where _queue_of(j.lane_id) = target.id
              and j.group_key = g.key
              and j.turn = _turn_holds_slot()
              and j.run_at >= tail
              and j.lease_until is null
          )
          union all
          (
            select j.ctid, j.id, j.token > 0, coalesce(j.resume_at, j.run_at) as due,
              not _needs_evaluation(j.linked, j.children) and (j.expires_at <= clock) is not true
            from job j
            where _queue_of(j.lane_id) = target.id
              and j.group_key = g.key
              and j.turn = _turn_queued()
              and coalesce(j.resume_at, j.run_at) >= tail
              and coalesce(j.resume_at, j.run_at) <= clock
              and j.run_at <= clock
              and (j.expires_at is null or j.expires_at > clock or target.dead_group = 'block')
            order by due, j.id
            limit coalesce(run, target.group_limit)
          )
          union all
          (
            select j.ctid, j.id, j.token > 0, coalesce(j.resume_at, j.run_at) as due,
              j.run_at <= clock
                and not _needs_evaluation(j.linked, j.children)
                and (j.expires_at <= clock) is not true
            from job j
            where _queue_of(j.lane_id) = target.id
              and j.group_key = g.key
              and j.turn = _turn_unparked()
              and least(j.resume_at, j.run_at) <= clock
              and (j.expires_at is null or j.expires_at > clock or target.dead_group = 'block')
            order by due, j.id
            limit coalesce(run, target.group_limit)
          )
          union all
          (
            select j.ctid, j.id, false, coalesce(j.resume_at, j.run_at) as due, false
            from job j
            where _queue_of(j.lane_id) = target.id
              and j.group_key = g.key
              and j.turn = _turn_parked_group()
              and (j.expires_at is null or j.expires_at > clock or target.dead_group = 'block')
            order by due, j.id
            limit coalesce(run, target.group_limit)
          )
        ) l
        order by l.begun desc, l.due, l.id
        limit slots.free
      ) first
      where first.ready or run is not null
      limit g.share
    ) heads);
begin
  return heads;
end
$$;

comment on function _next_in_groups is
  'Jobs that may run next in the given groups of a queue. Private.';
