-- resume_children: resumes the suspended children of a job.
--
-- Locks:  as resume, for each.
-- Raises: 22023 for null.
create or replace function resume_children(job_id bigint)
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
  perform _check_caller('resume_children');
  perform _check_not_null('job_id', job_id);
  select array_agg(j.id order by j.id) into children
  from job j
  where j.id = any (_linked_children(job_id, 0, null))
    and j.run_at = 'infinity' and _is_parked(j.turn) is not true;
  return (select count(*) from unnest(children) c (id) where resume(c.id) = 'resumed');
end
$$;

comment on function resume_children is $comment$
Resumes the suspended children of a job, including those suspended individually.

Returns the number resumed.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.enqueue('emails', parent_id => 2);
  select pgq_sql.pause_children(job_id => 2);
  select pgq_sql.resume_children(job_id => 2);
  -- 1
$comment$;
