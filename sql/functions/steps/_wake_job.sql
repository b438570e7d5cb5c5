-- _wake_job: makes a job without a lease due now. A job that is suspended or waits for another job
-- stays so, and is due when that ends.
--
-- Locks:  the job's row; a producer's locks in its lane (_register_producer).
create or replace function _wake_job(job_id bigint)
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
  lane bigint;
  stamp timestamptz;
begin
  select j.lane_id into lane
  from job j where j.id = job_id and j.lease_until is null
  for no key update;
  if found then
    stamp := _register_producer(lane);
    update job j
    set (run_at, resume_at) = (select * from _make_due(j.run_at, j.resume_at, stamp))
    where j.id = job_id and coalesce(nullif(j.run_at, 'infinity'), j.resume_at) > stamp;
    perform _notify_if_idle(_queue_of(lane));
  end if;
end
$$;
