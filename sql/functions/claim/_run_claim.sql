-- _run_claim: leases up to n ready jobs of one queue. Every kind of claim runs these stages.
--
-- Locks:  as _begin_claim; the claimed rows (SKIP LOCKED); as _claim_under_limits,
--         _lease_in_rounds, _release_suspects and _claim_after_suspects.
-- Raises: as _begin_claim and _lease_in_rounds.
-- Notes:  `max_bytes` is as in settle_and_claim.
--         `together` takes the jobs from one group, for claim_group.
--         `write_limit` is the _new_write_limit of a call that makes several claims.
--         `popping` exempts pop, which holds no job, from max_run_time and the limit on suspects.
--         `continuing` marks the further claims of stage 3.
create or replace function _run_claim(
  queue text,
  worker text,
  n integer,
  visibility_timeout interval,
  max_bytes bigint default null,
  together boolean default false,
  write_limit bigint default null,
  popping boolean default false,
  continuing boolean default false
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
  target record;
  clock timestamptz;
  taken integer;
begin
  -- 1. Check the arguments, and read and maintain the queue.
  target := _begin_claim(queue, worker, n, visibility_timeout, max_bytes, write_limit);
  if target.max_jobs is null then
    return;
  end if;

  -- 2. Lease the jobs. Limits and groups need locks of their own. Other queues need one statement.
  if target.has_limits then
    return query select * from _claim_under_limits(queue, worker, target.max_jobs,
      target.custom_timeout, max_bytes, together, popping, target.has_side_rows,
      target.write_limit);
  elsif target.has_groups or together then
    return query select * from _lease_in_rounds(queue, worker, target.max_jobs,
      target.custom_timeout, max_bytes, together, popping, target.has_side_rows,
      target.write_limit);
  else
    clock := _now();
    -- test point: claim update
    return query
    with claimed as (
      -- No index has these columns, so the update is HOT.
      update job j
      set token = _next_token(j.token, (select pg_sequence_last_value('epoch'))),
        attempt = j.attempt + 1,
        worker = _run_claim.worker,
        lease_until = least(
          clock + coalesce(
            -- The start of an attempt is computed from lease_until and the job's timeout. So a
            -- caller's own timeout is recorded: once, or for each job if it is a day or more.
            (select _note_custom_lease(
              target.custom_timeout, target.id, _run_claim.worker, clock)),
            _start_custom_lease(target.custom_timeout, j.id, j.token, clock),
            _job_timeout(j, target.version, target.default_timeout)),
          -- No lease outlasts max_run_time.
          _attempt_deadline(j, target.max_run_time, clock, popping))
      -- An array of ctids allows only one plan, whatever the statistics. A row that has changed
      -- since the statement's snapshot is left for the next claim.
      where j.ctid = any (array(
        select ready.ctid
        from _lane_heads(target.id, clock) lane
        cross join lateral (
          select r.ctid from job r
          where r.lane_id = lane.id
            and r.lane_id > 0  -- The predicate of the index job_claim.
            -- Starting at the watermark skips the index entries of finished jobs.
            and (r.run_at, r.id) >= (coalesce(lane.head, '-infinity'), coalesce(lane.head_id, 0))
            and r.run_at <= clock
            -- test point: claim lease check
            and r.lease_until is null  -- Maintenance recovers expired leases.
            and r.turn is null  -- The job has no group and waits for no other job.
            and (r.expires_at is null or r.expires_at > clock)
          order by r.run_at, r.id
          limit target.max_jobs
          for update skip locked
        ) ready
        limit target.max_jobs))
      returning j.id, j.token, _run_claim.queue, j.payload, j.headers, j.attempt,
        coalesce(j.max_attempts, case when j.settings = target.version then target.max_attempts
          else (select q.max_attempts from queue q where q.version = j.settings) end),
        _priority_of(j.lane_id) as priority, null::text as group_key, j.run_at, j.enqueued_at,
        j.lease_until, clock as observed_at, j.last_error, j.parent_id, nullif(j.children, 0)
    )
    select * from claimed c
    -- A worker may hold only a few suspects, which are jobs whose leases keep expiring.
    where not _may_be_suspect(c.last_error) or popping or c.id <> all ((
      select _release_suspects(array(select a.id from claimed a), _run_claim.worker))::bigint[])
    order by c.priority desc, c.run_at, c.id;
  end if;

  -- 3. Claim other jobs in place of the suspects that stage 2 released.
  if _suspect_threshold() is not null and not continuing then
    get diagnostics taken = row_count;
    return query select * from _claim_after_suspects(
      queue, worker, target.max_jobs, visibility_timeout, max_bytes, together, taken);
  end if;
end
$$;
