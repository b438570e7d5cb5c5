-- _enqueue_tick: enqueues the job of a schedule for one tick, and returns the result of enqueue.
--
-- Locks:  as _enqueue_request.
-- Raises: as _enqueue_request.
-- Notes:  The tick is passed as run_at because the job may be enqueued slightly early.
create or replace function _enqueue_tick(
  due schedule,
  tick timestamptz,
  out job_id bigint,
  out outcome text
)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  job_options jsonb := (select o.options from schedule_option o where o.schedule = due.name);
  target queue;
  request job_request;
begin
  -- Under long retries, the failing jobs of a frequent schedule would accumulate, or delay its next
  -- run if overlap is `skip`. Its dead jobs would accumulate if they were kept forever.
  if _is_frequent(due, tick) then
    target := _find_queue(due.queue);
    if due.max_attempts is null and target.max_attempts > _frequent_attempts() then
      due.max_attempts := _frequent_attempts();
    end if;
    if target.keep_dead >= _longest_duration() then
      job_options := jsonb_build_object('keep_dead', _keep_unwanted())
        || coalesce(job_options, '{}');
    end if;
  end if;
  request.payload := due.payload;
  request.priority := due.priority;
  request.run_at := tick;
  request.max_attempts := due.max_attempts;
  request.visibility_timeout := due.visibility_timeout;
  request.expires_in := due.expires_in;
  request.retry_backoff := due.retry_backoff;
  request.retry_factor := due.retry_factor;
  request.retry_delay := due.retry_delay;
  request.retry_max_delay := due.retry_max_delay;
  request.retry_jitter := due.retry_jitter;
  request.group_key := due.group_key;
  request.dedup_key := due.dedup_key;
  request.headers := _tick_headers(due.headers, due.name, tick);
  request.options := job_options;
  select e.job_id, e.outcome into job_id, outcome from _enqueue_request(due.queue, request) e;
end
$$;
