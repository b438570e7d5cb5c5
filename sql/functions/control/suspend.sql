-- suspend: prevents a job from being claimed until resume.
--
-- Locks:  the job's row; as _unpark_group_jobs.
-- Raises: 22023 for null.
-- Notes:  run_at becomes infinity, which claims never scan, so suspended jobs do not slow them. The
--         next job of the group may run. The loop retries if a producer replaces the job
--         concurrently.
create or replace function suspend(job_id bigint)
returns text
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
  state text;
  items loose_end[];
begin
  perform _check_caller('suspend');
  loop
    update job j
    set resume_at = case when j.run_at > _now() and j.run_at < 'infinity' then j.run_at
        else coalesce(j.resume_at, j.run_at) end,
      run_at = 'infinity',
      turn = case when j.turn is not null then _turn_queued() end,
      waits_for = null
    where j.id = suspend.job_id
      and j.lease_until is null
      and (j.run_at < 'infinity' or _is_parked(j.turn))
    returning array[_cleanup_item(j.id, j.lane_id, null, j.group_key, j.awaited)] into items;
    if found then
      perform _unpark_group_jobs(items);
      return 'suspended';
    end if;
    state := _job_state(job_id);
    exit when state in ('suspended', 'running', 'gone');
  end loop;
  return state;
end
$$;

comment on function suspend is
  'Prevents a job from being claimed until resume. The job can still expire. Returns ''suspended'' '
  '(also if it already was), ''running'' or ''gone''. A job with an expired lease counts as '
  'running until it is swept. Errors: 22023.';
