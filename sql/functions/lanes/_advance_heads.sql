-- _advance_heads: advances the head of each lane of a queue in which claims have progressed. It
-- returns whether a head is behind, that is, still within a run of jobs past their expires_at.
--
-- Locks:  as _producer_horizon; tries the import lock, and does nothing during an import.
-- Notes:  Requires READ COMMITTED: with an old snapshot, the head could pass unseen jobs.
create or replace function _advance_heads(queue_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
  waits_from constant timestamptz := clock - interval '2 seconds';
  lane record;
  horizon timestamptz;
  first_ready record;
  behind boolean;
  any_behind boolean := false;
begin
  for lane in
    select l.id, m.sweep_at, coalesce(first_job.passed, false) as passed,
      coalesce(m.head, '-infinity') as head,
      coalesce(m.head_id, 0) as head_id,
      coalesce(m.tail,
        (select case when min(v.created_at) <= clock then min(v.created_at) else '-infinity' end
         from queue v where v.id = _advance_heads.queue_id)) as tail,
      coalesce(m.tail_id, 0) as tail_id
    from (
      select distinct i.id from lane i
      where i.id between _first_lane(_advance_heads.queue_id)
        and _last_lane(_advance_heads.queue_id)
    ) l
    left join _watermark(l.id) m on m.head <= clock + interval '1 second'
    left join lateral (
      select j.lease_until is not null
        or j.expires_at <= clock
        -- The job at the head has ended. A single consumer has nothing running when it claims.
        or (j.run_at, j.id) > (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0)) as passed
      from _due_in_lane(l.id, m.head, m.head_id, clock) j
      limit 1
    ) first_job on true
    where (m.made_at is null or not m.made_at between clock - interval '50 ms' and clock)
      -- A lane that becomes idle gets one final watermark and then no more.
      and (first_job.passed or m.busy)
  loop
    -- Sweeps would recover imported jobs below the head, but not in their order.
    exit when not _lock_is_free(_import_lock_key(_advance_heads.queue_id));
    -- The head waits only 2 seconds for an open producer. Sweeps find the jobs of a slower one,
    -- because the tail never passes them.
    horizon := _producer_horizon(lane.id, greatest(lane.head, waits_from));

    -- This new snapshot sees the commits before the horizon. The statement must not skip locked
    -- jobs, because an uncommitted claim can roll back.
    select j.run_at, j.id, j.expires_at <= clock as expired into first_ready
    from job j
    where j.lane_id = lane.id
      and j.lane_id > 0
      and (j.run_at, j.id) >= (lane.head, lane.head_id)
      and j.run_at < horizon
      and j.lease_until is null
    order by j.run_at, j.id
    -- test point: watermark limit
    limit 1;
    -- The head passes expired jobs: there can be many, and _expire_in_queue finds them below it.
    if first_ready.expired then
      select x.run_at, x.id, x.expired into first_ready
      from (
        select e.run_at, e.id, e.expires_at <= clock as expired,
          e.lease_until is null and (e.expires_at is null or e.expires_at > clock) as ready,
          row_number() over (order by e.run_at, e.id rows unbounded preceding) as position
        from job e
        where e.lane_id = lane.id
          and e.lane_id > 0
          and (e.run_at, e.id) >= (first_ready.run_at, first_ready.id)
          and e.run_at < horizon
      ) x
      where x.ready or x.expired and x.position > _max_expired_run()
      limit 1;
    end if;

    behind := coalesce(first_ready.expired, false);
    any_behind := any_behind or behind;
    insert into mark (lane_id, head, head_id, tail, tail_id, made_at, sweep_at, busy)
    values (
      lane.id, coalesce(first_ready.run_at, horizon), coalesce(first_ready.id, 0), lane.tail,
      lane.tail_id,
      -- A backdated watermark makes the next claim of any session continue at once.
      case when behind then clock - interval '100 ms' else clock end,
      coalesce(lane.sweep_at, clock), lane.passed
    );
    -- The horizon has ignored the producers before those 2 seconds. One that has committed since
    -- the snapshot above is not recorded, so its jobs wait for the lane's next sweep.
    if lane.head < waits_from and not _no_open_producer(lane.id) then
      perform _record_passed_producers(
        lane.id, lane.head, least(coalesce(first_ready.run_at, horizon), waits_from));
    end if;
  end loop;
  return any_behind;
end
$$;
