-- suspend: holds a job back until resume.
--
-- Locks:  the job's row; as _unpark_group_jobs.
-- Raises: 22023 for null.
-- Notes:  Its run_at becomes infinity, outside every scan: any number of suspended jobs costs
--         claims nothing. In a group it is out of the line, and the next one may run. Looks again
--         if a producer has just replaced the job.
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
  ends loose_end[];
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
    returning array[_cleanup_item(j.id, j.lane_id, null, j.group_key, j.awaited)] into ends;
    if found then
      perform _unpark_group_jobs(ends);
      return 'suspended';
    end if;
    state := _job_state(job_id);
    exit when state in ('suspended', 'running', 'gone');
  end loop;
  return state;
end
$$;

comment on function suspend is
  'Holds a job back until resume; expires_at still counts. Answers ''suspended'' (also if it was), '
  '''running'' or ''gone''. A job whose lease ran out counts as running until it is swept. '
  'Errors: 22023.';
