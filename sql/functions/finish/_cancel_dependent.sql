-- _cancel_dependent: cancels a locked job because a child or dependency has failed.
--
-- Locks:  as _clean_up_jobs.
-- Notes:  Nobody asked for this cancellation, so history keeps the job as long as a redrive can
--         undo its cause, and at least for its keep_done. Its links stay as long as its history.
--         For _cancel_older_holder, failed_id is the job that takes the dedup key.
create or replace function _cancel_dependent(dependent job, failed_id bigint)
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
  clock constant timestamptz := _now();
  cause constant text := coalesce(
    _failure_of(dependent.id, failed_id), format('job %s has taken its dedup key', failed_id));
  ended done_job;
begin
  delete from job j where j.id = dependent.id;
  perform _clean_up_jobs('cancelled',
    array[_cleanup_item(
      dependent.id, dependent.lane_id, dependent.dedup_key, dependent.group_key,
      dependent.awaited)],
    null, array[dependent.id], errors => array[cause]);
  select * into ended from _history_row(dependent, 'cancelled', null, clock);
  ended.keep_until := greatest(ended.keep_until, coalesce(
    clock + _own_keep_dead(dependent.id, dependent.redrives),
    _cause_kept_until(dependent.id),
    clock + _keep_without_cause(ended.queue_id)));
  ended.restore_data := ended.restore_data
    || jsonb_build_object('failed_job_id', failed_id, 'cause', cause);
  insert into done_job values (ended.*);
end
$$;
