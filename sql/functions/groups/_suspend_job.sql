-- _suspend_job: suspends a job. Returns false if it is running, suspended or gone.
--
-- Locks:  the job's row; as _unpark_group_jobs.
create or replace function _suspend_job(job_id bigint)
returns boolean
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  items loose_end[];
begin
  update job j
  set resume_at = _time_to_resume(j, clock),
    run_at = 'infinity',
    turn = case when j.turn is not null then _turn_queued() end,
    waits_for = null
  where j.id = job_id
    and j.lease_until is null
    and (j.run_at < 'infinity' or _is_parked(j.turn))
  returning array[_cleanup_item(j.id, j.lane_id, null, j.group_key, j.awaited)] into items;
  if found then
    perform _unpark_group_jobs(items);
  end if;
  return items is not null;
end
$$;
