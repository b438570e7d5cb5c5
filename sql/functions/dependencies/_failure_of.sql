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
      when l.outcome = 'cancelled' then coalesce(l.error, format('job %s was cancelled', failed_id))
      else concat_ws(': ', format('job %s died', failed_id),
        coalesce(l.error, (select d.reason from dead_job d where d.id = failed_id)))
    end
    from link l
    where l.job_id = _failure_of.job_id and -l.on_id = -failed_id);
end
$$;
