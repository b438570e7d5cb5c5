-- _lease_in_rounds: claims up to n jobs from a queue with groups or limits. `has_side_rows` means
-- that the queue may have dependencies or a max_run_time. `limits` are its named limits, whose
-- locks the caller holds, or null. The other arguments are as in _run_claim.
--
-- Locks:  the claimed rows (SKIP LOCKED); as _choose_candidates, _choose_within_limits,
--         _charge_limits, _count_and_hold_groups, _park_blocked_groups and _release_suspects.
-- Raises: 25001 above READ COMMITTED, because an old snapshot can miss slot holders.
-- Notes:  The result can have fewer than n jobs. docs/internals/grouped-claim.md has a table of the
--         rounds.
create or replace function _lease_in_rounds(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  max_bytes bigint,
  together boolean,
  popping boolean,
  has_side_rows boolean,
  write_limit bigint,
  limits text[] default null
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
  max_rounds constant integer := 6;
  rounds_before_parking constant integer := 3;
  max_skipped_jobs constant integer := 200;
  max_parked_per_group constant integer := 1000;
  target constant queue := _find_queue(queue);
  run_time constant interval := case when has_side_rows then _queue_run_limit(target.id) end;
  chosen record;
  refused_id bigint;
  is_sequence boolean := false;
  taken integer;
  too_few_jobs boolean;
  parking_moved_jobs boolean;
  use_round_robin boolean := false;
  applied record;
  is_last_round boolean;
begin
  if target.paused then
    return;
  end if;
  -- The inlined test is cheap, and the function raises the error.
  if not _is_read_committed() then
    perform _require_read_committed('claiming from a queue with groups or limits');
  end if;
  write_limit := _write_limit_for(n, write_limit);

  for round in 1..max_rounds loop
    -- At the write limit, one more round scans behind the jobs that were parked, and the next claim
    -- continues. Round robin may go on, because it passes a backlog without writing it.
    is_last_round := round > 1 and _writes_until(write_limit) = 0;

    -- 1. Select candidates and lock their groups.
    if limits is null then
      chosen := _choose_candidates(
        target, n, max_bytes, has_side_rows, together, round, write_limit, use_round_robin);
    else
      chosen := _choose_within_limits(
        target, limits, n, max_bytes, has_side_rows, together, round, write_limit, use_round_robin);
      refused_id := chosen.refused_id;
    end if;

    if together then
      is_sequence := exists (
        select from job j
        where j.ctid = chosen.candidates[1]
          and j.group_key is not null and not (select * from _is_tenant(target.id, j.group_key)));
    end if;

    -- 2. Lease those that are still ready. The lease is computed as in _run_claim.
    -- test point: grouped claim update
    return query
    with claimed as (
      update job j
      set token = _next_token(j.token, (select pg_sequence_last_value('epoch'))),
        attempt = j.attempt + 1,
        -- The job of a sequence keeps its slot through retries and releases.
        turn = case when j.group_key is not null then _turn_holds_slot() else j.turn end,
        -- Under max_running, the end of the lease must notify idle consumers.
        awaited = case when target.max_running is null then j.awaited else true end,
        worker = _lease_in_rounds.worker,
        lease_until = least(
          chosen.clock + coalesce(
            (select _note_custom_lease(_lease_in_rounds.visibility_timeout, target.id,
              _lease_in_rounds.worker, chosen.clock)),
            _start_custom_lease(_lease_in_rounds.visibility_timeout, j.id, j.token, chosen.clock),
            _job_timeout(j, target.version, target.visibility_timeout)),
          _attempt_deadline(j, run_time, chosen.clock, popping))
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
        j.lane_id, j.group_key, j.run_at, _group_position(j) as group_position, j.enqueued_at,
        j.lease_until, j.last_error, j.parent_id, j.children
    )
    select
      c.id, c.token, _lease_in_rounds.queue, c.payload, c.headers, c.attempt,
      coalesce(
        c.max_attempts,
        case when c.settings = target.version then target.max_attempts
          else (select q.max_attempts from queue q where q.version = c.settings) end),
      _priority_of(c.lane_id), c.group_key,
      case when c.attempt > 1 then c.run_at else c.group_position end,
      c.enqueued_at, c.lease_until, chosen.clock, c.last_error, c.parent_id,
      nullif(c.children, 0)
    from claimed c
    -- One suspect affects all rows, because the later jobs of its group are released with it.
    where popping or not exists (select from claimed a where _may_be_suspect(a.last_error))
      or c.id <> all ((select _release_suspects(
        array(select a.id from claimed a), _lease_in_rounds.worker))::bigint[])
    -- Priority and run_at order the groups. No job precedes an earlier one of its group and
    -- priority, which can have a later run_at from an unpark or a retry. The batch of a sequence is
    -- in order whatever the priorities.
    window earlier_in_group as (
      partition by c.group_key collate "C",
        case when c.group_key is null then c.id when not is_sequence then c.lane_id end
      order by c.group_position, c.id)
    order by min(c.lane_id) over earlier_in_group desc, max(c.run_at) over earlier_in_group,
      c.group_position, c.id;
    get diagnostics taken = row_count;

    -- 3. Charge the named limits, and apply the pauses and rates of groups, if the queue has any.
    if limits is not null then
      perform _charge_limits(target.id, limits, chosen.ids, refused_id, chosen.clock);
    end if;
    if chosen.states is not null then
      if taken < cardinality(chosen.free) + cardinality(chosen.candidates) then
        -- No other claim can have leased a candidate of a locked group.
        chosen.keys := array(
          select j.group_key from job j
          where j.id = any (chosen.ids) and j.lease_until is not null);
      end if;
      applied := _count_and_hold_groups(
        target, chosen.states, chosen.keys, chosen.clock, write_limit);
      if applied.limits_moved_jobs then
        chosen.reached_target := false;
        chosen.jobs_may_remain := true;
      end if;
      -- A backlog that is not yet parked would hide the other groups from a scan.
      use_round_robin := applied.backlog_hides_groups
        or chosen.use_round_robin and applied.limits_moved_jobs;
    end if;

    -- 4. If the round took too few jobs or skipped many, park the backlog, so that an idle consumer
    -- is notified when a slot is freed. Maintenance parks the rest. If the scan reached its target,
    -- one job is enough: a concurrent claim may have taken others that the scan counted.
    too_few_jobs := taken < case when together or chosen.reached_target then 1 else n end
      and refused_id is null;
    exit when not too_few_jobs and chosen.skipped_jobs <= max_skipped_jobs;
    parking_moved_jobs := false;
    if (round > rounds_before_parking or not chosen.jobs_may_remain
      or chosen.skipped_jobs > max_skipped_jobs) and _writes_until(write_limit) > 0
    then
      parking_moved_jobs := _park_blocked_groups(target, max_parked_per_group, write_limit);
    end if;

    -- 5. Repeat if another scan may find the missing jobs.
    exit when not (too_few_jobs and (chosen.jobs_may_remain or parking_moved_jobs));
    exit when is_last_round and not use_round_robin;
    -- Another round would receive all of max_bytes again.
    exit when taken > 0 and max_bytes is not null;
    n := n - taken;
  end loop;
end
$$;
