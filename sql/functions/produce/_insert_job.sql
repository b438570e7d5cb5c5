-- _insert_job: inserts, replaces or deduplicates one job. The caller has applied _check_job,
-- _apply_job_options, _checked_request and _apply_policy. The field `options` is ignored.
--
-- Locks:  as _register_producer, _resolve_key and _link_new_jobs.
-- Raises: as _resolve_key and _link_new_jobs.
-- Notes:  A replaced job keeps its id and stays suspended if it was. It keeps its position unless
--         it has expired or gets a run time or another priority. If that position is in the past,
--         expires_in counts from now.
--         debounce is a replacement that sets the run time. In the other modes, dedup_for opens a
--         window; see table dedup.
--         Repeated replacements from a trigger are deferred; see table replacement. A call can
--         inherit the run time of the previous one, so only a call with the same `timing`
--         supersedes it. Calls with links can fail, and windows can end, so neither is deferred.
create or replace function _insert_job(
  target queue,
  r job_request,
  out job_id bigint,
  out outcome text
)
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
declare
  window_for interval;
  timing text;
  previous record;
  replacements bigint;
  resolved record;
  taken_id bigint;
  lane bigint;
  clock timestamptz;
  since timestamptz;
  run_at timestamptz;
  replaced job;
  waited boolean;
  suspended boolean;
begin
  outcome := 'inserted';
  if r.dedup_key is not null then
    window_for := case when r.dedup_mode = 'debounce' then null else r.dedup_for end;
    if r.dedup_mode <> 'ignore' then
      if pg_trigger_depth() > 0 and num_nonnulls(r.parent_id, r.depends_on, window_for) = 0 then
        timing := case when r.dedup_mode = 'debounce' then 'debounce'
          when num_nonnulls(r.delay, r.run_at) > 0 then 'explicit' else 'priority ' || r.priority
          end || coalesce(' keep ' || target.keep_done, '');
      end if;
      previous := _last_replacement(target.id, r.dedup_key);
      replacements := coalesce(previous.calls, 0) + 1;
      if previous.calls >= 100 and previous.timing = timing then
        job_id := previous.job_id;
        outcome := 'replaced';
        insert into replacement (
          queue_id, key, calls, job_id, job_row, timing, settings, payload, priority, delay, run_at,
          max_attempts, visibility_timeout, expires_in, retry_backoff, retry_factor, retry_delay,
          retry_max_delay, retry_jitter, group_key, dedup_mode, dedup_for, dedup_max_wait, on_dead,
          headers, keep_done)
        values (
          target.id, r.dedup_key, replacements, job_id, previous.job_row, timing,
          target.version, r.payload, r.priority, r.delay, r.run_at, r.max_attempts,
          r.visibility_timeout, r.expires_in, r.retry_backoff, r.retry_factor, r.retry_delay,
          r.retry_max_delay, r.retry_jitter, r.group_key, r.dedup_mode, r.dedup_for,
          r.dedup_max_wait, r.on_dead, r.headers, target.keep_done);
        return;
      elsif previous.deferred then
        perform _apply_replacement(target.id, r.dedup_key);
      end if;
    end if;

    if window_for is null then
      taken_id := _take_free_key(target.id, r.dedup_key);
    end if;
    if taken_id is null then
      resolved := _resolve_key(target, r.dedup_key, coalesce(r.dedup_mode <> 'ignore', false),
        windowed => window_for is not null);
      outcome := resolved.outcome;
      if outcome = 'existing' then
        job_id := resolved.holder;
        if r.depends_on is not null then
          perform _warn_of_failed_dependency(job_id);
        end if;
        return;
      end if;
      replaced := resolved.replaced;
      -- The earlier producer may be waiting for the result, so the job's own retention stays.
      if replaced.keep_done > coalesce(target.keep_done, '0') then
        target.keep_done := coalesce(
          nullif(replaced.keep_done,
            (select q.keep_done from queue q where q.version = replaced.settings)),
          target.keep_done);
      end if;
    end if;
  end if;

  lane := _lane_id(target.id, r.priority);
  clock := _producer_clock(lane);
  if r.priority <> 0 or r.group_key is not null then
    perform _add_lane(lane, ordered => r.group_key is not null);
  end if;
  since := clock;
  if outcome = 'replaced' then
    -- A job that was parked or claimed keeps its group position in resume_at, but needs a run_at
    -- that is not behind the watermark.
    waited := replaced.turn <> _turn_queued();
    suspended := replaced.run_at = 'infinity' and waited is not true;
    if r.dedup_mode = 'debounce' and replaced.attempt = 0 then
      since := replaced.enqueued_at;
    end if;
  end if;
  if r.dedup_mode = 'debounce' then
    run_at := _debounce_run_at(
      clock, _fixed_interval(r.dedup_for), since + _fixed_interval(r.dedup_max_wait),
      case when replaced.lane_id = lane then coalesce(replaced.resume_at, replaced.run_at) end);
  elsif replaced.lane_id = lane and num_nonnulls(r.delay, r.run_at) = 0
    and (replaced.expires_at <= clock) is not true
  then
    run_at := coalesce(replaced.resume_at, replaced.run_at);
  else
    run_at := _run_time(clock, r.delay, r.run_at);
  end if;
  if replaced.token > 0 then
    -- A job that has started goes first in its group, which is right only at its old position.
    if r.group_key is not null and (r.group_key, run_at)
      is distinct from (replaced.group_key, coalesce(replaced.resume_at, replaced.run_at))
    then
      replaced.token := _set_started(replaced.token, false);
    end if;
  end if;
  insert into job (
    id, lane_id, run_at, resume_at, enqueued_at, settings, turn, token, expires_at, expires_in,
    keep_done, dedup_key, group_key, max_attempts, visibility_timeout, retry_backoff,
    retry_factor, retry_delay, retry_max_delay, retry_jitter, headers, payload
  )
  overriding system value
  values (
    coalesce(taken_id, replaced.id, nextval('job_id_seq')), lane,
    case when suspended then 'infinity' when waited then greatest(run_at, clock) else run_at end,
    case when suspended or waited and r.group_key is not null then run_at end,
    since, target.version,
    case when r.group_key is null then null when waited then _turn_unparked() else _turn_queued()
    end,
    coalesce(replaced.token, 0),
    greatest(run_at, clock) + coalesce(r.expires_in, target.expires_in), r.expires_in,
    target.keep_done, r.dedup_key, r.group_key, r.max_attempts, r.visibility_timeout,
    r.retry_backoff, r.retry_factor, r.retry_delay, r.retry_max_delay, r.retry_jitter, r.headers,
    r.payload
  )
  returning id into job_id;
  if r.dedup_key is not null and taken_id is null then
    perform _assign_key(target.id, r.dedup_key, job_id, since, window_for);
    if replaced.turn = _turn_holds_slot() and replaced.lane_id = lane
      and r.dedup_mode = 'replace' and num_nonnulls(r.delay, r.run_at) = 0
      and (replaced.expires_at <= clock) is not true
    then
      perform _inherit_delay(replaced, coalesce(r.expires_in, target.expires_in), clock);
    end if;
  end if;
  if num_nonnulls(replaced.linked, replaced.parent_id, r.parent_id, r.depends_on, r.on_dead) > 0
  then
    perform _apply_job_replacement(r.parent_id) where r.parent_id is not null;
    perform _link_new_jobs(array[job_id], r.parent_id, r.depends_on, r.on_dead, replaced);
  end if;
  if replaced.awaited then
    perform _unpark_group_jobs(array[
      _cleanup_item(replaced.id, lane, null, replaced.group_key, true)]);
  end if;
  if timing is not null and outcome = 'replaced' then
    perform _record_replacement(job_id, replacements, timing);
  end if;
  if run_at < clock + interval '1 minute' and not _no_idle_consumer(target.id) then
    perform _notify_if_idle(target.id);
  end if;
end
$$;
