-- claim: leases up to n ready jobs of a queue, in order of priority, run time and id.
--
-- Locks:  the claimed rows (SKIP LOCKED); as _defer_suspects and _claim_past_suspects.
-- Raises: JQ001 if the queue does not exist; 22023 for a null queue or an invalid worker or
--         visibility_timeout; as _claim_grouped.
-- Notes:  Runs _maintain_for_claim first, even for a paused queue. Queues with limits continue in
--         _claim_limited, and queues with groups in _claim_grouped.
--         Each lane is scanned from its watermark, which skips the index entries of finished jobs.
--         The ctid array and the planner settings force range scans of job_claim regardless of
--         statistics. A row that changed after the statement's snapshot is left for the next claim.
--         RETURNING builds the final rows, so that the outer query needs no projection.
create or replace function claim(
  queue text,
  worker text,
  n integer default 1,
  visibility_timeout interval default null
)
returns setof claimed_job
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock timestamptz := _now();
  target record;
  ordered boolean;
  linked boolean;
  run_time interval;
  taken integer;
begin
  select q.id, q.version, q.visibility_timeout, q.max_attempts,
    q.paused and _pause_end(q.id) > clock as paused,
    coalesce(q.max_running, q.rate_limit) is not null as limited,
    exists (
      select from lane l
      where l.id between _first_lane(q.id) and _last_lane(q.id)
        and (l.ordered or _lane_has_side_rows(l))) as waits
  into target
  from queue q
  where q.name = claim.queue collate "C" and q.current;

  if not coalesce(target.id > 0 and octet_length(worker) between 1 and 200
    and visibility_timeout is null, false)
  then
    if target.id is null then
      -- test point: claim missing queue
      perform _find_queue(queue);
      -- The queue was created after the first statement.
      return query select * from claim(queue, worker, n, visibility_timeout);
      return;
    end if;
    perform _check_lease('visibility_timeout', visibility_timeout);
    visibility_timeout := _fixed_interval(visibility_timeout);
    if not coalesce(octet_length(worker) between 1 and 200, false) then
      raise exception 'worker must be a label of 1 to 200 bytes'
        using errcode = '22023',
          detail = coalesce('worker has ' || octet_length(worker) || ' bytes', 'worker is null'),
          hint = 'Use the host name and process id, for example.';
    end if;
  end if;

  if n > 0 and _maintenance_is_due(target.id, clock) then
    if not _maintain_for_claim(target.id) then
      return;
    end if;
    clock := _now();
    -- Maintenance may have added jobs, such as the queue's first one with a group.
    target.waits := true;
  end if;

  if target.waits then
    select bool_or(l.ordered), bool_or(_lane_has_side_rows(l)) into ordered, linked
    from lane l where l.id between _first_lane(target.id) and _last_lane(target.id);
    if linked then
      perform _evaluate_lane_heads(target.id, n);
      clock := _now();
      run_time := _queue_run_limit(target.id);
    end if;
    if _max_bytes() is not null then
      n := _plain_jobs_within_bytes(target.id, n);
    end if;
  end if;
  if target.limited then
    return query select * from _claim_limited(queue, worker, n, visibility_timeout, linked);
  elsif ordered then
    return query select * from _claim_grouped(queue, worker, n, visibility_timeout, linked);
  else
    -- test point: claim update
    return query
    with claimed as (
      update job j
      set token = greatest(j.token, (select pg_sequence_last_value('epoch')) << 32) + 1,
        attempt = j.attempt + 1,
        worker = claim.worker,
        lease_until = least(clock + coalesce(
          (select _note_custom_lease(claim.visibility_timeout, target.id, claim.worker, clock)),
          _start_custom_lease(claim.visibility_timeout, j.id, j.token, clock),
          j.visibility_timeout,
          case when j.settings = target.version then target.visibility_timeout
            else _version_timeout(j.settings) end),
          case when _has_side_rows(j) or run_time is not null
            then _start_deadline(j.id, j.token, run_time, clock) end)
      where j.ctid = any (array(
        select ready.ctid
        from (
          select distinct l.id
          from lane l
          where l.id between _first_lane(target.id) and _last_lane(target.id)
          order by l.id desc
        ) lane
        left join _watermark(lane.id) m on m.head <= clock
        cross join lateral (
          select r.ctid
          from job r
          where r.lane_id = lane.id
            and r.lane_id > 0
            and (r.run_at, r.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
            and r.run_at <= clock
            -- test point: claim lease check
            and r.lease_until is null
            and r.turn is null
            and (r.expires_at is null or r.expires_at > clock)
          order by r.run_at, r.id
          limit n
          for update skip locked
        ) ready
        limit case when target.paused then 0 else greatest(n, 0) end
      ))
      returning j.id, j.token, claim.queue, j.payload, j.headers, j.attempt,
        coalesce(
          j.max_attempts,
          case when j.settings = target.version then target.max_attempts
            else (select q.max_attempts from queue q where q.version = j.settings) end),
        _priority_of(j.lane_id) as priority, null::text, j.run_at, j.enqueued_at, j.lease_until,
        clock, j.last_error, j.parent_id, nullif(j.children, 0)
    )
    select *
    from claimed c
    where not _may_be_suspect(c.last_error) or c.id <> all ((
      select _defer_suspects(array(select a.id from claimed a), claim.worker))::bigint[])
    order by c.priority desc, c.run_at, c.id;
  end if;

  if current_setting(_setting_name('held'), true) <> '' then
    get diagnostics taken = row_count;
    return query
    select * from _claim_past_suspects(queue, worker, n, taken, visibility_timeout, false);
  end if;
end
$$;

comment on function claim is $comment$
Leases up to `n` ready jobs of a queue and returns them.

Jobs are returned by highest priority, then by run time and id. The queue option `group_order` can
select groups in turn instead of by run time. Each claim increases the job's `token` and `attempt`.
Settle each job with its `job_id` and `token` before `lease_until`.

Returns no rows if no job is ready or the queue is paused. The work of one call is limited, so after
an empty claim, sleep only for the time that `claim_delay_ms` returns.

Arguments:
  queue: The name of the queue.
  worker: A label of 1 to 200 bytes, such as the host name and process id. One label gets only a few
    of the jobs whose leases keep expiring, and the claim postpones the others.
  n: The maximum number of jobs. Null or a value below 1 claims none.
  visibility_timeout: The length of the lease, at least 1 ms. Null selects each job's own. No lease
    lasts beyond the `max_run_time` of the job or its queue.

Errors: JQ001, 22023; 25001 above READ COMMITTED if the queue has groups or limits.

Example:
  select job_id, token, attempt, payload
  from pgq_sql.claim(queue => 'emails', worker => 'worker-2', n => 10);
  -- 2 | 1 | 1 | {"to": "bob@example.com"}
$comment$;
