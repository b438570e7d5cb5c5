-- _call_enqueue: calls enqueue with the fields of a request.
--
-- Locks:  as enqueue.
-- Raises: as enqueue.
create or replace function _call_enqueue(
  queue text,
  r job_request,
  out job_id bigint,
  out outcome text
)
language plpgsql
volatile
set search_path from current
as $$
declare
  result constant record := enqueue(
    queue, r.payload, r.priority, r.delay, r.run_at, r.max_attempts, r.visibility_timeout,
    r.expires_in, r.retry_backoff, r.retry_factor, r.retry_delay, r.retry_max_delay, r.retry_jitter,
    r.group_key, r.dedup_key, r.dedup_mode, r.dedup_for, r.dedup_max_wait, r.parent_id,
    r.depends_on, r.on_dead, r.headers, r.options);
begin
  job_id := result.job_id;
  outcome := result.outcome;
end
$$;
