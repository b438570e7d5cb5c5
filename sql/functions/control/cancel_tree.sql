-- cancel_tree: cancels the whole tree that a job belongs to.
--
-- Locks:  as _cancel_subtree.
-- Raises: 22023 for null.
-- Notes:  If the root no longer exists, cancels the given job and its descendants.
create or replace function cancel_tree(job_id bigint)
returns bigint
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  root bigint;
begin
  perform _check_caller('cancel_tree');
  perform _check_not_null('job_id', job_id);
  select (select r.id from job r where r.id = j.tree_id) into root
  from job j
  where j.id = cancel_tree.job_id;
  return _cancel_subtree(coalesce(root, job_id), cascade => true);
end
$$;

comment on function cancel_tree is $comment$
Cancels all live jobs of the tree that contains a live job, including running ones.

Returns the number of jobs cancelled, or 0 if there is no such live job.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', parent_id => 2);
  select pgq_sql.cancel_tree(job_id => 2);
  -- 2
$comment$;
