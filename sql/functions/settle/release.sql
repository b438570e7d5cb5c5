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
  return (select r.outcome from release_many(array[job_id], array[token], array[delay]) r);
end
$$;

comment on function release is
  'Puts a job back in its queue without using an attempt, to run at once or after delay. Use it at '
  'shutdown or to snooze a job. Returns ''released'', or ''lost'' or ''gone'' as in ack. Errors: '
  '22023.';
