-- pause_children: suspends the children of a job.
--
-- Locks:  as suspend, for each.
-- Raises: 22023 for null.
-- Notes:  Running children are not suspended, because sweeps could not find their expired leases.
create or replace function pause_children(job_id bigint)
returns bigint
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
declare
  children bigint[];
begin
  perform _check_caller('pause_children');
  perform _check_not_null('job_id', job_id);
  select array_agg(j.id order by j.id) into children
  from job j
  where j.id = any (_linked_children(job_id, 0, null))
    and j.lease_until is null
    and (j.run_at < 'infinity' or _is_parked(j.turn));
  return (select count(*) from unnest(children) c (id) where suspend(c.id) = 'suspended');
end
$$;

comment on function pause_children is $comment$
Suspends the children of a job that are not running.

They stay suspended until `resume_children` or `resume`. Returns the number suspended.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', parent_id => 2);
  select pgq_sql.pause_children(job_id => 2);
  -- 1
$comment$;
