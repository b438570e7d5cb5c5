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
  return (select d.outcome from dead_letter_many(array[job_id], array[token], array[error]) d);
end
$$;

comment on function dead_letter is
  'Fails a job permanently. The job moves to dead_jobs, or to its queue''s dead-letter queue, with '
  'reason ''failed'' and the first 8192 characters of error. Returns ''dead'', or ''lost'' or '
  '''gone'' as in ack. Errors: 22023.';
