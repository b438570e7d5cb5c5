-- _set_run_time: gives a job without a lease a new run time. The caller has locked its row.
--
-- Locks:  a producer's locks in its lane (_register_producer); its rows of postponed_job; as
--         _unpark_group_jobs.
-- Notes:  The time is never before the producer's stamp, so it is not below the lane's watermarks.
--         A job that is suspended, held or parked on a prerequisite stores it in resume_at.
--         The slot holder of a sequence keeps its slot and position, as in a retry. Any other
--         grouped job that moves to the future is queued again, and passes its turn to the next
--         parked job.
--         Without its rows in postponed_job, _wake_groups leaves the job alone even if the new time
--         equals the end of its group's pause.
create or replace function _set_run_time(subject job, wanted timestamptz)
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
  stamp constant timestamptz := _register_producer(subject.lane_id);
  due constant timestamptz := greatest(wanted, stamp);
  old_position constant timestamptz := _group_position(subject);
  lifetime interval;
  times record;
  items loose_end[];
begin
  if due = stamp and coalesce(nullif(subject.run_at, 'infinity'), subject.resume_at) <= stamp then
    return;
  end if;
  if subject.expires_at is not null then
    -- An imported job can have a deadline that neither it nor its queue has a setting for.
    lifetime := coalesce(
      subject.expires_in,
      (select q.expires_in from queue q where q.version = subject.settings),
      _fixed_interval(
        greatest(subject.expires_at - _due_before_wait(subject.id, old_position), '0')));
  end if;

  if subject.group_key is null then
    subject.resume_at := null;
  elsif subject.turn = _turn_holds_slot() or (due = stamp and old_position <= stamp) then
    subject.resume_at := old_position;
  elsif subject.run_at < 'infinity' or subject.turn = _turn_parked_group() then
    items := array[
      _cleanup_item(subject.id, subject.lane_id, null, subject.group_key, subject.awaited)];
    subject.run_at := due;
    subject.resume_at := null;
    subject.turn := _turn_queued();
    subject.awaited := null;
  end if;
  times := _make_due(subject.run_at, subject.resume_at, due);
  subject.run_at := times.run_at;
  subject.resume_at := times.resume_at;
  update job j
  set run_at = subject.run_at,
    resume_at = subject.resume_at,
    turn = subject.turn,
    awaited = subject.awaited,
    expires_at = due + lifetime
  where j.id = subject.id;

  if subject.group_key is not null then
    delete from postponed_job p
    where p.queue_id = _queue_of(subject.lane_id)
      and p.group_key = subject.group_key
      and p.run_at > stamp
      and p.job_id = subject.id;
    perform _unpark_group_jobs(items);
    perform _free_tenant_slots(array[subject.id]) where due > stamp;
  end if;
  if subject.run_at < 'infinity' then
    perform _notify_of_jobs(_queue_of(subject.lane_id), can_start => subject.run_at <= stamp);
  end if;
end
$$;
