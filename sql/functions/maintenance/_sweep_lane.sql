-- _sweep_lane: recovers a lane's expired leases and the jobs committed below its head.
--
-- Locks:  the job rows (SKIP LOCKED); as _register_producer, _dead_letter_jobs and _advance_tail.
-- Raises: nothing.
-- Notes:  These jobs lie between tail and head, so lease_until needs no index; for the exception,
--         see _expired_leases_past_head. `whole` scans from the start of the lane, in case the
--         clock was set back. Jobs past expires_at are left to _expire_in_queue. The scan passes
--         at most _max_expired_run of them, so a job behind a longer run waits until it shrinks.
--         1. Lock and classify up to n jobs in one statement, which excludes any that are
--            concurrently acked, claimed or renewed.
--         2. Record each expired lease as an error, and dead-letter the jobs with no attempt left.
--            Those beyond the call's budget stay as they are.
--         3. Give the others a new run_at, above the head. An expired lease uses its attempt,
--            and may make the job a suspect. A job that reached max_run_time gets its backoff
--            instead.
--         4. Advance the tail.
create or replace function _sweep_lane(
  lane_id bigint,
  n integer,
  whole boolean,
  out recovered bigint,
  out exhausted bigint,
  out late bigint
)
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
  last mark;
  failed bigint[];
  errors text[];
  overdue bigint[];
  out_of_attempts bigint[];
  lost bigint[];
  late_ids bigint[];
  horizon timestamptz;
begin
  select m.busy, coalesce(m.head, q.created_at) as head, coalesce(m.head_id, 0) as head_id,
    coalesce(m.tail, q.created_at) as tail, coalesce(m.tail_id, 0) as tail_id
  into last.busy, last.head, last.head_id, last.tail, last.tail_id
  from (
    select case when min(v.created_at) <= clock then min(v.created_at) else '-infinity' end
      as created_at
    from queue v where v.id = _queue_of(_sweep_lane.lane_id)
  ) q
  left join _watermark(_sweep_lane.lane_id) m on m.head <= clock + interval '1 second';
  horizon := _producer_horizon(lane_id, last.tail);
  if whole then
    last.tail := '-infinity';
  end if;

  select
    array_agg(x.id order by x.id) filter (where x.claimed),
    array_agg(x.id order by x.id) filter (where x.out_of_attempts),
    array_agg(x.id) filter (where x.claimed and not x.out_of_attempts),
    array_agg(x.id) filter (where not x.claimed)
  into failed, out_of_attempts, lost, late_ids
  from (
    select l.id, l.lease_until is not null as claimed,
      l.lease_until is not null and l.attempt >= coalesce(
        l.max_attempts,
        (select q.max_attempts from queue q where q.version = l.settings)) as out_of_attempts
    from (
      select * from (
        select locked.*
        from (
          select j.id, j.run_at, j.expires_at
          from job j
          where j.lane_id = _sweep_lane.lane_id
            and j.lane_id > 0
            and (j.run_at, j.id) >= (last.tail, last.tail_id)
            and (j.run_at, j.id) < (last.head, last.head_id)
            and (j.lease_until is null or j.lease_until <= clock)
          order by j.run_at, j.id
          limit n::bigint + _max_expired_run()
        ) seen
        cross join lateral (
          select j.id, j.lease_until, j.attempt, j.max_attempts, j.settings
          from job j
          where j.id = seen.id
            and j.run_at = seen.run_at
            and (j.lease_until is null or j.lease_until <= clock)
          for update of j skip locked
        ) locked
        where seen.expires_at is null or seen.expires_at > clock
        limit n
      ) below
      union all
      select * from (
        select j.id, j.lease_until, j.attempt, j.max_attempts, j.settings
        from job j
        where j.id = any (_expired_leases_past_head(
            _sweep_lane.lane_id, last.head, last.head_id, case when whole then n else 100 end))
          and j.lease_until <= clock
        for update of j skip locked
      ) above
    ) l
  ) x;

  if out_of_attempts is not null then
    out_of_attempts := _jobs_within_budget('leases', out_of_attempts);
    failed := nullif(array(select unnest(lost || out_of_attempts) order by 1), '{}');
  end if;
  if failed is not null then
    errors := _expiry_errors(failed);
    overdue := array(
      select u.id from unnest(failed, errors) u (id, error) where u.error <> _expiry_error());
    perform _record_errors(failed, errors);
  end if;
  exhausted := case when out_of_attempts is null then 0 else _dead_letter_jobs(
    out_of_attempts, 'max attempts exceeded', _expiry_errors(out_of_attempts)
  ) end;
  recovered := coalesce(cardinality(lost), 0)::bigint;
  late := coalesce(cardinality(late_ids), 0)::bigint;
  if recovered > 0 then
    perform _record_suspects(array(select unnest(lost) except select unnest(overdue)));
  end if;
  if recovered + late > 0 then
    perform _register_producer(lane_id);
    update job j
    set run_at = _now() + case when j.id = any (overdue) then (
        select _backoff(
          j.attempt, coalesce(j.retry_backoff, q.retry_backoff),
          coalesce(j.retry_factor, q.retry_factor), coalesce(j.retry_delay, q.retry_delay),
          _max_retry_delay(j.retry_delay, j.retry_max_delay, q),
          coalesce(j.retry_jitter, q.retry_jitter))
        from queue q where q.version = j.settings) else '0' end,
      lease_until = null, worker = null,
      turn = case when j.turn is null then null
        when j.turn = _turn_holds_slot() or j.lease_until is not null then _turn_holds_slot()
        else _turn_unparked() end,
      resume_at = case when j.group_key is not null
          or j.turn <> _turn_holds_slot() and j.lease_until is null
        then coalesce(j.resume_at, j.run_at) end,
      awaited = j.awaited or j.turn is not null,
      last_error = case when j.lease_until is null then j.last_error
        else errors[width_bucket(j.id, failed)] end
    where j.id = any (lost || late_ids);
  end if;

  -- test point: sweep tail
  perform _advance_tail(lane_id, last, horizon, clock,
    exhausted + recovered + late >= n or (_budget_left('leases')).n = 0);
end
$$;
