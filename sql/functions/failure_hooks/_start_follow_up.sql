-- _start_follow_up: enqueues the job that the option on_failure of a job describes. The caller
-- has just moved that job to dead_job or to a dead-letter queue, where it has the id letter_id.
--
-- Locks:  as _producer_clock and _add_lane, for the follow-up job's queue.
-- Raises: nothing, because a sweep dead-letters the jobs of all queues together. It warns if the
--         queue is missing, or if the failed job's payload does not fit into another JSON value.
create or replace function _start_follow_up(failed job, reason text, error text, letter_id bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  hook constant jsonb := _failure_hook(failed.id, failed.redrives);
  r constant job_request := _follow_up_request(hook);
  target queue;
  payload jsonb;
  grouped boolean;
  lane bigint;
  clock timestamptz;
  due timestamptz;
  new_id bigint;
begin
  -- 1. Find the queue. If it is missing, record that for doctor.
  select * into target from queue q where q.name = (hook ->> 'queue') collate "C" and q.current;
  if not found then
    raise warning 'job % is dead, but queue "%" of its on_failure does not exist',
      failed.id, left(hook ->> 'queue', 200);
    perform _record_follow_up(failed.id, letter_id, hook ->> 'queue', null);
    return;
  end if;
  target := _apply_job_options(target, r.options);

  -- 2. Build the payload. As for a dead letter, max_payload does not apply. The failed job's
  -- payload is added separately, because it alone can exceed the limits of jsonb.
  payload := jsonb_build_object('failure', jsonb_build_object(
    'job_id', failed.id,
    'queue', (select q.name from queue q where q.version = failed.settings),
    'task', case when jsonb_typeof(failed.headers -> 'task') = 'string'
      then left(failed.headers ->> 'task', 1000) end,
    'arguments', null,
    'reason', reason,
    'error', error));
  begin
    payload := jsonb_set(payload, '{failure,arguments}', failed.payload);
  exception when program_limit_exceeded then
    raise warning 'the payload of job % is too large for its follow-up job', failed.id;
  end;

  -- 3. Insert the job. As for a dead letter, the queue's policy sets no dedup key. A policy that
  -- runs one job per key puts it in the group ''.
  grouped := _policy_serializes(target.policy);
  lane := _lane_id(target.id, r.priority);
  -- Register as a producer before looking for the lane, so that no sweep removes the lane.
  clock := _producer_clock(lane);
  -- create_queue has added the lane of priority 0, but a grouped job must mark it as ordered.
  if r.priority <> 0 or grouped then
    perform _add_lane(lane, ordered => grouped);
  end if;
  due := clock + coalesce(_fixed_interval(r.delay), '0');
  insert into job (
    lane_id, run_at, enqueued_at, settings, turn, group_key, expires_at, expires_in, keep_done,
    max_attempts, visibility_timeout, retry_backoff, retry_factor, retry_delay, retry_max_delay,
    retry_jitter, redrives, headers, payload
  )
  values (
    lane, due, clock, target.version, case when grouped then _turn_queued() end,
    case when grouped then '' end, due + coalesce(r.expires_in, target.expires_in), r.expires_in,
    target.keep_done, r.max_attempts, r.visibility_timeout, r.retry_backoff, r.retry_factor,
    r.retry_delay, r.retry_max_delay, r.retry_jitter, _side_rows_flag(r.options), r.headers, payload
  )
  returning id into new_id;
  if _has_side_options(r.options) then
    perform _store_side_options(array[new_id], r.options);
  end if;
  perform _record_follow_up(failed.id, letter_id, target.name, new_id);
  perform _notify_of_jobs(target.id, can_start => due <= clock);
end
$$;
