-- _crash_limit: returns the max_crashes that applies to a job, or null if there is no limit.
create or replace function _crash_limit(job_id bigint)
returns integer
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return (
    select (
      select o.value::integer from queue_option o
      where o.queue_id = _queue_of(j.lane_id) and o.name = 'max_crashes')
    from job j
    -- Its producer has committed, so an outbox job is retried until it is delivered.
    where j.id = job_id and not _is_outbox_job(j.max_attempts, j.headers));
end
$$;
