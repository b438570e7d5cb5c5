-- retry: schedules another attempt of a failed job, or dead-letters it after its last attempt.
--
-- Locks:  as retry_many.
-- Raises: 22023 for a null job_id or token or an invalid delay.
create or replace function retry(
  job_id bigint,
  token bigint,
  error text default null,
  delay interval default null
)
returns text
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  return (
    select r.outcome
    from retry_many(array[job_id], array[token], array[error], array[delay]) r
  );
end
$$;

comment on function retry is
  'Schedules another attempt of a failed job after delay (default: the job''s backoff). Stores the '
  'first 8192 characters of error. Returns ''retried'', ''dead'' (no attempt was left; the reason '
  'is ''max attempts exceeded''), or ''lost'' or ''gone'' as in ack. Errors: 22023.';
