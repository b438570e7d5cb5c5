-- _apply_on_dead: cancels or holds jobs with a failed child or dependency, according to on_dead.
--
-- Locks:  the job rows and a failed link of each (SKIP LOCKED); as _cancel_dependent.
-- Notes:  Applies only after all of a job's prerequisites have ended, because until then a dead one
--         may still be redriven. A held job is suspended, with the failed job in waits_for. It
--         continues when that job is redriven or when resume is called.
create or replace function _apply_on_dead(ids bigint[])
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
  dependent job;
  failed_id bigint;
begin
  for dependent in
    select j.* from job j
    where j.id = any (ids) and j.linked and not _is_parked(j.turn) and j.lease_until is null
    order by j.id
    for update skip locked
  loop
    failed_id := _failed_dependency(dependent.id, dependent.on_dead);
    continue when failed_id is null or _has_unmet_deps(dependent.id, 'run');
    dependent.last_error := format('job %s did not succeed', failed_id);
    if dependent.on_dead = 'hold' then
      update job j
      set turn = _turn_queued(),
        waits_for = failed_id,
        resume_at = _time_to_resume(dependent, _now()),
        run_at = 'infinity',
        last_error = dependent.last_error
      where j.id = dependent.id;
      perform _unpark_group_jobs(array[_cleanup_item(
        dependent.id, dependent.lane_id, null, dependent.group_key, dependent.awaited)]);
    else
      -- A redrive changes this link before it looks for cancelled jobs. With the lock, either the
      -- redrive sees this cancellation, or the job stays live.
      perform from link l
      where l.job_id = dependent.id and -l.on_id = -failed_id and l.outcome <> 'acked'
      for share skip locked;
      continue when not found;
      perform _cancel_dependent(dependent, failed_id);
    end if;
  end loop;
end
$$;
