-- _claim_grouped: claims up to n jobs from a queue with groups. `linked` means that the queue may
-- have dependencies, and `together` that the caller is claim_group.
--
-- Locks:  the claimed rows (SKIP LOCKED); as _select_for_round, _enforce_group_limits,
--         _park_group_backlog and _defer_suspects.
-- Raises: 25001 above READ COMMITTED, because an old snapshot can miss slot holders.
-- Notes:  Runs up to six rounds, beginning with `round`. The result can have fewer than n jobs.
--         docs/internals/grouped-claim.md has a table of the rounds. Each has these steps:
--         1. Select candidates and lock their groups.
--         2. Lease them. A job keeps its slot through retries and releases. Under
--            max_running it is flagged as awaited, so that the end of its lease notifies.
--         3. Apply the pauses and rates of the groups, if the queue has any.
--         4. If the round took too few jobs or skipped many, park the backlog, so that an idle
--            consumer is notified when a slot is freed. _maintain_for_claim parks the rest.
--         5. Repeat if it took too few jobs, and jobs may remain or parking has moved some.
create or replace function _claim_grouped(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  linked boolean,
  together boolean default false,
  round integer default 1
)
returns setof claimed_job
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  target constant queue := _find_queue(queue);
  run_time constant interval := case when linked then _queue_run_limit(target.id) end;
  chosen record;
  taken integer;
  too_few_jobs boolean;
  parking_moved_jobs boolean;
  use_round_robin boolean := false;
  applied record;
begin
  if target.paused or n is null or n < 1 then
    return;
  end if;
  perform _require_read_committed('claiming from a queue with groups or limits');

  loop
    chosen := _select_for_round(target, n, linked, together, round, use_round_robin);
    -- test point: grouped claim update
    return query
    with claimed as (
      update job j
      set token = greatest(j.token, (select pg_sequence_last_value('epoch')) << 32) + 1,
        attempt = j.attempt + 1,
        turn = case when j.group_key is not null then _turn_holds_slot() else j.turn end,
        awaited = case when target.max_running is null then j.awaited else true end,
        worker = _claim_grouped.worker,
        lease_until = least(chosen.clock + coalesce(
          (select _note_custom_lease(
            _claim_grouped.visibility_timeout, target.id, _claim_grouped.worker, chosen.clock)),
          _start_custom_lease(_claim_grouped.visibility_timeout, j.id, j.token, chosen.clock),
          j.visibility_timeout,
          case when j.settings = target.version then target.visibility_timeout
            else _version_timeout(j.settings) end),
          case when _has_side_rows(j) or run_time is not null
            then _start_deadline(j.id, j.token, run_time, chosen.clock) end)
      where j.ctid = any (array(
          select x.ctid
          from job x
          where x.id = any (chosen.free)
            and x.group_key is null
            and x.run_at <= chosen.clock
            and x.lease_until is null
            and (x.expires_at is null or x.expires_at > chosen.clock)
          for update skip locked
        ) || array(
          select x.ctid
          from unnest(chosen.candidates) u (ctid)
          cross join lateral (
            select y.ctid
            from job y
            where y.ctid = u.ctid
              and y.run_at <= chosen.clock
              and y.lease_until is null
              and (y.expires_at is null or y.expires_at > chosen.clock)
            for update skip locked
          ) x
          limit n - cardinality(chosen.free)
        ))
      returning j.id, j.token, j.payload, j.headers, j.attempt, j.max_attempts, j.settings,
        j.lane_id, j.group_key, j.run_at, j.resume_at, j.enqueued_at, j.lease_until, j.last_error,
        j.parent_id, j.children
    )
    select
      c.id, c.token, _claim_grouped.queue, c.payload, c.headers, c.attempt,
      coalesce(
        c.max_attempts,
        case when c.settings = target.version then target.max_attempts
          else (select q.max_attempts from queue q where q.version = c.settings) end),
      _priority_of(c.lane_id), c.group_key,
      case when c.attempt > 1 then c.run_at else coalesce(c.resume_at, c.run_at) end,
      c.enqueued_at, c.lease_until, chosen.clock, c.last_error, c.parent_id,
      nullif(c.children, 0)
    from claimed c
    where not exists (select from claimed a where _may_be_suspect(a.last_error)) or c.id <> all ((
      select _defer_suspects(array(select a.id from claimed a), _claim_grouped.worker))::bigint[])
    order by case when together then coalesce(c.resume_at, c.run_at) end,
      case when not together then -c.lane_id end, case when not together then c.run_at end, c.id;

    get diagnostics taken = row_count;
    if chosen.states is not null then
      if taken < cardinality(chosen.free) + cardinality(chosen.candidates) then
        -- No other claim can have leased a candidate of a locked group.
        chosen.keys := array(
          select j.group_key from job j
          where j.id = any (chosen.ids) and j.lease_until is not null);
      end if;
      applied := _enforce_group_limits(target, chosen.states, chosen.keys, chosen.clock);
      if applied.limits_moved_jobs then
        chosen.reached_target := false;
        chosen.jobs_may_remain := true;
      end if;
      -- A backlog that is not yet parked would hide the other groups from a scan.
      use_round_robin := applied.backlog_hides_groups
        or chosen.use_round_robin and applied.limits_moved_jobs;
    end if;
    -- A concurrent claim may have taken the next job of a group that the scan counted.
    too_few_jobs := taken < case when together or chosen.reached_target then 1 else n end;
    exit when not too_few_jobs and chosen.skipped_jobs <= 200;
    parking_moved_jobs := false;
    if round > 3 or not chosen.jobs_may_remain or chosen.skipped_jobs > 200 then
      parking_moved_jobs := _park_group_backlog(target, 1000);
    end if;
    exit when not (too_few_jobs and (chosen.jobs_may_remain or parking_moved_jobs) and round < 6);
    -- Another round would receive all of max_bytes again.
    exit when taken > 0 and _max_bytes() is not null;
    n := n - taken;
    round := round + 1;
  end loop;
end
$$;
