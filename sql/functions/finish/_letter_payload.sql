-- _letter_payload: returns the payload of the dead letter of a job.
--
-- Raises: 54000 or 54001 if the payload and headers do not fit. jsonb is limited to 256 MB, and
--         building a value needs more stack than parsing it.
-- Notes:  restore_data has the settings that applied to the job, including those of its queue,
--         because an import changes the ids of queue versions. _read_dead_letter reads them.
--         `own` names those that the job has set itself; for keep_done, `options` shows that.
create or replace function _letter_payload(j job, reason text, error text, dead_at timestamptz)
returns jsonb
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  due constant timestamptz := coalesce(j.resume_at, j.run_at);
  origin queue;
begin
  select * into origin from queue q where q.version = j.settings;
  return jsonb_build_object(
    'schema', 'pgq_sql.dead-letter.v1',
    'queue', origin.name,
    'job_id', j.id,
    'attempt', j.attempt,
    'payload', j.payload,
    'headers', j.headers,
    'group_key', j.group_key,
    'reason', reason,
    'error', error,
    'dead_at', dead_at,
    'restore_data', jsonb_strip_nulls(jsonb_build_object(
      'priority', _priority_of(j.lane_id),
      'enqueued_at', j.enqueued_at,
      'run_at', case when reason = 'parent died' and j.attempt = 0 and due > dead_at
        then _due_before_wait(j.id, due) end,
      'token', j.token,
      'redrives', j.redrives,
      'on_dead', j.on_dead,
      'own', array_remove(array[
        case when j.expires_in is not null then 'expires_in' end,
        case when j.max_attempts is not null then 'max_attempts' end,
        case when j.visibility_timeout is not null then 'visibility_timeout' end,
        case when j.retry_backoff is not null then 'retry_backoff' end,
        case when j.retry_factor is not null then 'retry_factor' end,
        case when j.retry_delay is not null then 'retry_delay' end,
        case when j.retry_max_delay is not null then 'retry_max_delay' end,
        case when j.retry_jitter is not null then 'retry_jitter' end], null),
      'keep_done', j.keep_done,
      'expires_in', coalesce(j.expires_in, origin.expires_in),
      'max_attempts', coalesce(j.max_attempts, origin.max_attempts),
      'visibility_timeout', coalesce(j.visibility_timeout, origin.visibility_timeout),
      'retry_backoff', coalesce(j.retry_backoff, origin.retry_backoff),
      'retry_factor', coalesce(j.retry_factor, origin.retry_factor)::numeric,
      'retry_delay', coalesce(j.retry_delay, origin.retry_delay),
      'retry_max_delay', coalesce(j.retry_max_delay, _max_retry_delay(j.retry_delay, null, origin)),
      'retry_jitter', coalesce(j.retry_jitter, origin.retry_jitter))))
  || jsonb_strip_nulls(jsonb_build_object('options', nullif(jsonb_strip_nulls(jsonb_build_object(
    'keep_done',
      case when j.keep_done is distinct from origin.keep_done then coalesce(j.keep_done, '0') end,
    'keep_dead', _own_keep_dead(j.id, j.redrives),
    'on_failure', _failure_hook(j.id, j.redrives),
    'max_run_time', (
      select l.max_run_time from run_limit l where l.job_id = j.id and l.token = 0))), '{}')));
end
$$;
