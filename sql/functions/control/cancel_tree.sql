-- cancel_tree: ends a whole tree of jobs, whichever member of it is named.
--
-- Locks:  as _cancel_subtree.
-- Raises: 22023 for null.
-- Notes:  If the root is gone, what is left below the job itself ends.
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
  if job_id is null then
    raise exception 'job_id must not be null' using errcode = '22023';
  end if;
  select (select r.id from job r where r.id = j.tree_id) into root
  from job j
  where j.id = cancel_tree.job_id;
  return _cancel_subtree(coalesce(root, job_id), cascade => true);
end
$$;

comment on function cancel_tree is
  'Ends all live jobs of the tree that the job belongs to, from its root, whether they run or not. '
  'Answers how many; 0 if there is no such live job. Errors: 22023.';
