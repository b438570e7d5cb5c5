-- child_results: what has become of a job's children, for the run that it has once all have ended.
--
-- Locks:  none.
-- Raises: 22023 for null.
-- Notes:  Kept until the job ends itself, whatever history the children's queues keep, and longer
--         if it dies: a redrive finds them again.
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
  if child_results.job_id is null then
    raise exception 'job_id must not be null' using errcode = '22023';
  end if;
  return query
  select l.on_id, l.outcome, l.result, l.error
  from link l
  where l.job_id = child_results.job_id and l.child
  order by l.on_id;
end
$$;

comment on function child_results is
  'The children of a job in the order of their ids, one row each: (child_id, outcome acked, dead '
  'or cancelled, null while it lives; result of its ack; error it died of). No rows if it has '
  'none, or has ended. Errors: 22023.';
