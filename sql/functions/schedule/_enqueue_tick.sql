-- _enqueue_tick: enqueues the job of a schedule for one tick, and returns the result of enqueue.
--
-- Locks:  as enqueue.
-- Raises: as enqueue.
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
  frequent_attempts constant integer := 5;
  job_options jsonb := (select o.options from schedule_option o where o.schedule = due.name);
  target queue;
begin
  -- Under long retries, the failing jobs of a frequent schedule would accumulate, or delay its next
  -- run if overlap is `skip`. Its dead jobs would accumulate if they were kept forever.
  if _is_frequent(due, tick) then
    target := _find_queue(due.queue);
    if due.max_attempts is null and target.max_attempts > frequent_attempts then
      due.max_attempts := frequent_attempts;
    end if;
    if target.keep_dead >= _longest_duration() then
      job_options := jsonb_build_object('keep_dead', _keep_unwanted())
        || coalesce(job_options, '{}');
    end if;
  end if;
  select e.job_id, e.outcome into job_id, outcome
  from enqueue(
    due.queue, due.payload, due.priority, run_at => tick, max_attempts => due.max_attempts,
    visibility_timeout => due.visibility_timeout, expires_in => due.expires_in,
    retry_backoff => due.retry_backoff, retry_factor => due.retry_factor,
    retry_delay => due.retry_delay, retry_max_delay => due.retry_max_delay,
    retry_jitter => due.retry_jitter, group_key => due.group_key,
    dedup_key => due.dedup_key, headers => _tick_headers(due.headers, due.name, tick),
    options => job_options) e;
end
$$;
