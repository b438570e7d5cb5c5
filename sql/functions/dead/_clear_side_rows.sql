-- _clear_side_rows: deletes the errors, steps and options that remain of a deleted job.
--
-- Locks:  those rows, beginning with the ones by which sweeps find them.
-- Notes:  Unlike _delete_side_rows, it waits for a sweep. That sweep could otherwise delete the
--         rows that the job gets when it returns with the same id.
create or replace function _clear_side_rows(job_id bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
begin
  perform from job_error e where e.job_id = job_id and e.number = 1 for update;
  delete from job_error e where e.job_id = job_id;
  perform from job_step s where s.job_id = job_id and s.sweep_at is not null for update;
  delete from job_step s where s.job_id = job_id;
  delete from job_wait w where w.job_id = job_id;
  delete from step_failure f where f.job_id = job_id;
  delete from retry_state s where s.job_id = job_id;
  perform _reset_side_rows(array[job_id], options => true);
end
$$;
