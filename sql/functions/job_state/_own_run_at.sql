-- _own_run_at: returns the run_at of a job, or its group position if _hold_group has postponed it.
--
-- Notes:  Call it where a run_at outlasts the job's wait in its lane, as in a suspension, the
--         history or an export. _wake_groups cannot undo a postponement there.
--         A caller that sets a run time moves the position to it, so that time counts as the job's
--         own even if it equals the end of a pause.
create or replace function _own_run_at(j job)
returns timestamptz
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  if j.resume_at < j.run_at then
    perform from postponed_job p
    where (p.queue_id, p.group_key, p.run_at, p.job_id)
      = (_queue_of(j.lane_id), j.group_key, j.run_at, j.id);
    if found then
      return j.resume_at;
    end if;
  end if;
  return j.run_at;
end
$$;
