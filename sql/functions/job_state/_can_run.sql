-- _can_run: returns whether a job is live and can still run. Only such a job absorbs new work.
--
-- Notes:  A job cannot run if it has no lease and expires before it is due, or if its lease has
--         expired at max_attempts or max_crashes. It stays in job until a sweep or claim ends it.
--         Neither can a job that on_dead will cancel as soon as a claim reaches it.
create or replace function _can_run(job_id bigint)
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
  subject record;
begin
  select j.expires_at, j.lease_until, j.token, j.attempt, j.max_attempts, j.settings, j.linked,
    -- A signal, or the end of a group's pause, can make a job due earlier.
    case when j.run_at >= j.expires_at and j.run_at < 'infinity'
      then _own_run_at(j) >= j.expires_at and not _is_in_wait(j.id) end as is_due_too_late
  into subject
  from job j where j.id = _can_run.job_id;
  if subject.lease_until > clock then
    return true;
  elsif not found or subject.expires_at <= clock then
    return false;
  elsif subject.lease_until <= clock then
    return subject.attempt < coalesce(subject.max_attempts,
      (select q.max_attempts from queue q where q.version = subject.settings))
      and _max_crashes_error(job_id) is null or _is_refunded(job_id, subject.token);
  elsif subject.linked then
    return subject.is_due_too_late is not true and _pending_cancellations(job_id) is null;
  end if;
  return subject.is_due_too_late is not true;
end
$$;
