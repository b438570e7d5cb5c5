-- _restore_cancelled_job: moves a cancelled job from history to its queue. Returns restored,
-- suspended or duplicate.
--
-- Locks:  as _resolve_key and _insert_restored_job. The caller has locked the history row, so that
--         only one caller reserves the key.
-- Raises: JQ001 if the job's queue was dropped; as _insert_restored_job.
create or replace function _restore_cancelled_job(ended done_job)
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
  job_id constant bigint := ended.id;
  target queue;
begin
  if _is_superseded(job_id) then
    return 'duplicate';
  end if;

  select * into target from queue q where q.id = ended.queue_id and q.current;
  if not found then
    raise exception 'cannot restore a job whose queue was dropped'
      using errcode = 'JQ001',
        detail = format('job %s', job_id),
        hint = 'Enqueue its payload into another queue.';
  end if;
  if ended.dedup_key is not null then
    if (_resolve_key(target, ended.dedup_key, false, windowed => false)).outcome = 'existing' then
      return 'duplicate';
    end if;
    perform _assign_key(target.id, ended.dedup_key, job_id, _now(), null);
  end if;
  -- A job that on_dead has cancelled waits for the failed job, whose return gives the warning.
  if _cancelled_by(ended.restore_data) is null then
    perform _warn_of_repeated_work(array[job_id]);
  end if;
  perform _delete_done_job(job_id);
  return _insert_restored_job(ended);
end
$$;
