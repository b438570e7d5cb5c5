-- _insert_restored_job: makes a live job from a history row. Returns restored or suspended.
--
-- Locks:  as _register_producer, _reset_side_rows and _restore_links.
-- Raises: as _restore_links.
-- Notes:  Cancelling deleted the links to the job's prerequisites, so a job that had any is
--         suspended instead of running before them.
create or replace function _insert_restored_job(ended done_job)
returns text
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  suspended constant boolean := ended.restore_data ? 'had_prerequisites';
  restored job := _job_of_done(ended);
  settings queue;
begin
  select * into settings from queue q where q.version = ended.settings;
  -- Release 0003 kept the run time of a wait.
  restored.run_at := _due_before_wait(restored.id, restored.run_at);
  restored := _reenter_job(
    restored, 'restore', _register_producer(restored.lane_id), settings.expires_in);
  perform _reset_side_rows(array[ended.id], options => false);
  perform _add_lane(restored.lane_id, ordered => restored.group_key is not null);
  -- Release 0001 stored no restore_data.
  restored.keep_done := coalesce(restored.keep_done, settings.keep_done);
  if suspended then
    restored.resume_at := restored.run_at;
    restored.run_at := 'infinity';
  end if;
  insert into job overriding system value values (restored.*);
  if ended.parent_id is not null
    or exists (select from link l where l.on_id = ended.id and l.on_id > 0)
  then
    perform _restore_links(array[ended.id]);
  end if;
  perform _notify_if_idle(ended.queue_id);
  return case when suspended then 'suspended' else 'restored' end;
end
$$;
