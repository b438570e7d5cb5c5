-- _record_unknown_task: records for doctor that an attempt was released because its worker does not
-- know the job's task.
--
-- Locks:  the attempt's row of attempt_start. The caller has locked the job.
-- Notes:  The next claim changes the job's token, so the record no longer applies after it.
create or replace function _record_unknown_task(job_id bigint, token bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  perform _record_start(job_id, token, null);
  update attempt_start s set unknown_task = true
  where s.job_id = _record_unknown_task.job_id and s.token = _record_unknown_task.token;
end
$$;
