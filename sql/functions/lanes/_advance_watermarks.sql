-- _advance_watermarks: advances the head of each lane of a queue in which claims have progressed.
--
-- Locks:  as _producer_horizon; tries the import lock, and does nothing during an import.
-- Raises: nothing.
-- Notes:  Requires READ COMMITTED: with an old snapshot, the head could pass unseen jobs.
--         1. Select the lanes whose first job is running, expired or no longer at the head. The
--            last case covers a single consumer, which has nothing running when it claims. A lane
--            that becomes idle gets one final watermark and then no more.
--         2. Compute the producer horizon, ignoring producers open for more than 2 seconds. Sweeps
--            find their jobs below the head, because the tail never passes them.
--         3. In a new snapshot, move the head to the first unclaimed job or to the horizon.
--         Step 3 must not use SKIP LOCKED, because an uncommitted claim can roll back. It does pass
--         expired jobs: there can be many, and _expire_in_queue finds them below the head.
--         It stops after _max_expired_run of them. Such a watermark is backdated, so that the next
--         claim of any session continues at once.
create or replace function _advance_watermarks(queue_id bigint)
returns void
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
  lane record;
  horizon timestamptz;
  first_ready record;
  behind boolean;
begin
  for lane in
    select l.id, m.sweep_at, coalesce(first_job.passed, false) as passed,
      coalesce(m.head, '-infinity') as head,
      coalesce(m.head_id, 0) as head_id,
      coalesce(m.tail,
        (select case when min(v.created_at) <= clock then min(v.created_at) else '-infinity' end
         from queue v where v.id = _advance_watermarks.queue_id)) as tail,
      coalesce(m.tail_id, 0) as tail_id
    from (
      select distinct i.id from lane i
      where i.id between _first_lane(_advance_watermarks.queue_id)
        and _last_lane(_advance_watermarks.queue_id)
    ) l
    left join _watermark(l.id) m on m.head <= clock + interval '1 second'
    left join lateral (
      select j.lease_until is not null
        or j.expires_at <= clock
        or (j.run_at, j.id) > (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0)) as passed
      from job j
      where j.lane_id = l.id
        and j.lane_id > 0
        and (j.run_at, j.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
        and j.run_at <= clock
      order by j.run_at, j.id
      limit 1
    ) first_job on true
    where (m.made_at is null or not m.made_at between clock - interval '50 ms' and clock)
      and (first_job.passed or m.busy)
  loop
    exit when not _lock_is_free(_import_lock_key(_advance_watermarks.queue_id));
    horizon := _producer_horizon(lane.id, greatest(lane.head, clock - interval '2 seconds'));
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
    if behind then
      perform set_config(_setting_name('behind'), 'on', true);
    end if;
    insert into mark (lane_id, head, head_id, tail, tail_id, made_at, sweep_at, busy)
    values (
      lane.id, coalesce(first_ready.run_at, horizon), coalesce(first_ready.id, 0), lane.tail,
      lane.tail_id, case when behind then clock - interval '100 ms' else clock end,
      coalesce(lane.sweep_at, clock), lane.passed
    );
  end loop;
end
$$;
