-- child_results: returns the outcomes of a job's children.
--
-- Raises: 22023 if job_id is null.
-- Notes:  The outcomes are kept until the parent ends, even if the children's queues keep no
--         history. If the parent dies, they are kept for a redrive.
create or replace function child_results(job_id bigint)
returns table (child_id bigint, outcome text, result jsonb, error text)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
begin
  perform _check_not_null('job_id', child_results.job_id);
  return query
  select l.on_id, l.outcome, l.result, l.error
  from link l
  where l.job_id = child_results.job_id and l.child
  order by l.on_id;
end
$$;

comment on function child_results is $comment$
Returns the outcomes of a job's children, one row per child in id order.

`outcome` is `acked`, `dead` or `cancelled`, or null while the child is live. `result` comes from
the child's ack, and `error` is set if the child died or `on_dead` cancelled it. Returns no rows if
the job has no children or has ended. The rows remain while the parent is dead, or is kept after
`on_dead` has cancelled it.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', parent_id => 2);
  select pgq_sql.ack(job_id, token, result => '42') from pgq_sql.claim('emails', 'worker-2');
  select outcome, result from pgq_sql.child_results(job_id => 2);
  -- acked | 42
$comment$;
