-- pop: claims and immediately acks up to n jobs, for at-most-once delivery.
--
-- Locks:  as claim and ack_many.
-- Raises: as claim.
-- Notes:  The jobs are lost if the caller crashes after committing; a rollback restores them.
create or replace function pop(queue text, n integer default 1)
returns setof claimed_job
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  taken claimed_job;
  job_ids bigint[] := array[]::bigint[];
  tokens bigint[] := array[]::bigint[];
begin
  if _is_open_to_public() then
    perform _check_caller('pop');
  end if;
  -- The lease is fixed, because the queue's own could expire during this call.
  for taken in select * from _run_claim(queue, 'pop', n, interval '1 hour', popping => true) loop
    job_ids := job_ids || taken.job_id;
    tokens := tokens || taken.token;
    return next taken;
  end loop;
  if cardinality(job_ids) > 0 then
    perform ack_many(job_ids, tokens);
  end if;
end
$$;

comment on function pop is $comment$
Claims and immediately acks up to `n` ready jobs, for at-most-once delivery.

Returns the same rows as `claim`. The jobs are lost if the caller crashes after it has committed.

Arguments:
  queue: The name of the queue.
  n: The maximum number of jobs. Null or a value below 1 takes none.

Errors: JQ001, 22023; 25001 as in `claim`.

Example:
  select job_id, payload from pgq_sql.pop(queue => 'emails');
  -- 2 | {"to": "bob@example.com"}
$comment$;
