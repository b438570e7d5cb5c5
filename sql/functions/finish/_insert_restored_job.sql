-- _insert_restored_job: makes a live job from a history row. Returns restored or suspended.
--
-- Locks:  as _register_producer, _reset_side_rows and _restore_links; the job's row of
--         retry_state, for which it can wait for a sweep; its failed links FOR SHARE.
-- Raises: as _restore_links.
-- Notes:  The job waits for its prerequisites again. It is held while one is failed, or while a
--         child that was cancelled with it has not returned. Before release 0014, a call that
--         cancelled a job deleted its links, so such a job is suspended instead.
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
  suspended boolean;
  has_links constant boolean := exists (select from link l where l.job_id = ended.id);
  restored job := _job_of_done(ended);
  settings queue;
begin
  select * into settings from queue q where q.version = ended.settings;
  -- A job stored or exported by release 0003 can have the run time of a wait.
  restored.run_at := _due_before_wait(restored.id, restored.run_at);
  restored := _reenter_job(
    restored, 'restore', _register_producer(restored.lane_id), settings.expires_in);
  perform _reset_side_rows(array[ended.id], options => false);
  delete from retry_state s where s.job_id = ended.id;
  perform _add_lane(restored.lane_id, restored.group_key is not null, has_links);
  -- A job that was cancelled under release 0001 has no restore_data, even after an import.
  if ended.restore_data is null then
    restored.keep_done := settings.keep_done;
  end if;
  -- A redrive changes these links before it looks for held jobs, so it cannot miss this one.
  perform from link l where l.job_id = ended.id and l.outcome <> 'acked' for share;
  -- The children return in id order, so the last one releases the job.
  restored.waits_for := coalesce(
    (select l.on_id from link l
     where l.job_id = ended.id and l.error = _with_parent_mark()
     order by l.job_id, -l.on_id limit 1),
    _failed_dependency(restored.id, restored.on_dead));
  -- A job that was suspended must wait for resume, so no returning job may release it.
  if ended.restore_data ? 'suspended' then
    restored.waits_for := null;
  end if;
  suspended := restored.waits_for is not null or (ended.restore_data ? 'suspended') is true
    or not has_links and ended.restore_data ? 'had_prerequisites';
  if ended.restore_data ? 'cause' then
    restored.last_error := _last_attempt_error(ended.id);
  end if;
  if suspended then
    restored.resume_at := restored.run_at;
    restored.run_at := 'infinity';
  end if;
  insert into job overriding system value values (restored.*);
  if has_links or ended.parent_id is not null
    or exists (select from link l where l.on_id = ended.id and l.on_id > 0)
  then
    perform _restore_links(array[ended.id]);
  end if;
  perform _notify_if_idle(ended.queue_id);
  return case when suspended then 'suspended' else 'restored' end;
end
$$;
