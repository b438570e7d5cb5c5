-- release: returns a job to its queue without using an attempt.
--
-- Locks:  as release_many.
-- Raises: 22023 for a null job_id or token or an invalid delay.
create or replace function release(job_id bigint, token bigint, delay interval default null)
returns text
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  if _is_open_to_public() then
    perform _check_caller('release');
  end if;
  return (select r.outcome from release_many(array[job_id], array[token], array[delay]) r);
end
$$;

comment on function release is $comment$
Puts a job back in its queue without using an attempt.

Use it at shutdown or to snooze a job. Returns `released`, or `lost` or `gone` as in `ack`. A job
that has a successor (see `enqueue`) is cancelled instead, and the function returns `cancelled`.

Arguments:
  job_id: The id of the job.
  token: The token of the lease, as `claim` returned it.
  delay: How long from now the job is due. Null means at once.

Errors: 22023.

Example:
  select pgq_sql.release(job_id => 1, token => 1, delay => '10 minutes');
  -- released
$comment$;
