-- dead_letter: fails a job permanently, regardless of its remaining attempts.
--
-- Locks:  as dead_letter_many.
-- Raises: 22023 for a null job_id or token.
create or replace function dead_letter(job_id bigint, token bigint, error text default 'failed')
returns text
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  if _is_open_to_public() then
    perform _check_caller('dead_letter');
  end if;
  return (select d.outcome from dead_letter_many(array[job_id], array[token], array[error]) d);
end
$$;

comment on function dead_letter is $comment$
Fails a job permanently, regardless of its remaining attempts.

The job moves to `dead_jobs`, or to its queue's dead-letter queue, with the reason `failed`. Returns
`dead`, or `lost` or `gone` as in `ack`. A job that has a successor (see `enqueue`) is cancelled
instead, and the function returns `cancelled`.

A dead letter has priority 0 and the settings of the dead-letter queue. Its payload has the keys
`schema` (`pgq_sql.dead-letter.v1`), `queue`, `job_id`, `attempt`, `payload`, `headers`,
`group_key`, `reason`, `error` and `dead_at`. The keys `options` and `restore_data` hold the job's
settings. A job that is too large or too deeply nested for this payload goes to `dead_jobs`.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  error: The error text, of which the first 8192 characters are stored. Null means `failed`.

Errors: 22023.

Example:
  select pgq_sql.dead_letter(job_id => 1, token => 1, error => 'no such address');
  -- dead
$comment$;
