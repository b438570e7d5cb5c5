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
  if _is_open_to_public() then
    perform _check_caller('retry');
  end if;
  return (
    select r.outcome
    from retry_many(array[job_id], array[token], array[error], array[delay]) r
  );
end
$$;

comment on function retry is $comment$
Schedules another attempt of a failed job.

Returns `retried`, or `lost` or `gone` as in `ack`. If no attempt is left, the job is dead-lettered
with the reason `max attempts exceeded`, and the function returns `dead`. A job that has a successor
(see `enqueue`) is cancelled instead, and the function returns `cancelled`.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  error: The error text, of which the first 8192 characters are stored. Null keeps the job's last
    error.
  delay: How long from now the next attempt is due. Null selects the job's backoff.

Errors: 22023.

Example:
  select pgq_sql.retry(job_id => 1, token => 1, error => 'connection refused');
  -- retried
$comment$;
