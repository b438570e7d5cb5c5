-- _failure_of: describes how a child or dependency of a job has failed.
--
-- Notes:  If _cancel_dependent cancelled it, its link already describes the job that failed first.
create or replace function _failure_of(job_id bigint, failed_id bigint)
returns text
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return (
    select case
      when l.error = _with_parent_mark() then format('job %s was cancelled with its parent, and %s',
        failed_id, case _child_obstacle(failed_id)
          when 'gone' then 'is not in history'
          when 'queue dropped' then 'its queue was dropped'
          when 'duplicate' then 'another job has its dedup key or external id'
          else 'has not returned yet' end)
      when l.outcome = 'cancelled' then coalesce(l.error, format('job %s was cancelled', failed_id))
      else concat_ws(': ', format('job %s died', failed_id),
        coalesce(l.error, (select d.reason from dead_job d where d.id = failed_id)))
    end
    from link l
    where l.job_id = _failure_of.job_id and -l.on_id = -failed_id);
end
$$;
