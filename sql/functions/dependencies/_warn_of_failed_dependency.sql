-- _warn_of_failed_dependency: warns a producer that the existing job which it gets will not run.
--
-- Raises: the warning 01JQ1.
-- Notes:  Such a job still absorbs new work while another of its prerequisites can run. A pipeline
--         that is started again passes depends_on, so other calls skip the check.
create or replace function _warn_of_failed_dependency(job_id bigint)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  failed_id constant bigint := (
    select _failed_dependency(j.id, j.on_dead) from job j where j.id = job_id and j.linked);
begin
  if failed_id is not null then
    raise warning 'the existing job waits for a job that has failed, and no job was added'
      using errcode = '01JQ1',
        detail = format('job %s waits for job %s', job_id, failed_id),
        hint = 'Redrive the failed job, or cancel the existing job and enqueue again.';
  end if;
end
$$;
