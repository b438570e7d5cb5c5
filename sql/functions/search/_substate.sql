-- _substate: returns retrying, sleeping, awaiting_signal or null for a job that passes
-- _may_have_substate.
--
-- Notes:  A release refunds its attempt, and a redrive or the ack of a parent resets the count. A
--         job without a lease therefore has attempts only if they failed. _failed_runs adds the
--         failures after which the job was released.
--         A job can have both failed attempts and open waits. It is in a wait if that began after
--         the last failure, or chose the job's run time and had not timed out before the failure.
create or replace function _substate(job_id bigint, clock timestamptz)
returns text
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  subject record;
  failed_at timestamptz;
  waits record;
begin
  select j.attempt, j.token, j.last_error, j.run_at, j.lease_until, j.max_attempts, j.settings,
    _failed_runs(j.id, j.attempt, j.last_error) > 0 as has_failed,
    exists (select from job_step s where s.job_id = j.id and s.depth = 0 offset 0) as has_steps
  into subject
  from job j where j.id = job_id;
  if subject.lease_until is not null and _is_refunded(job_id, subject.token) then
    -- The next sweep releases the job, so only its earlier runs can have failed.
    return case when _failed_runs(job_id, subject.attempt - 1, subject.last_error) > 0
      then 'retrying' end;
  elsif subject.lease_until is not null then
    -- The lease has expired. Without another attempt, the next sweep dead-letters the job.
    return case when subject.attempt < coalesce(subject.max_attempts,
      (select q.max_attempts from queue q where q.version = subject.settings))
      and _max_crashes_error(job_id) is null then 'retrying' end;
  elsif subject.has_steps then
    if subject.has_failed then
      select e.failed_at into failed_at
      from job_error e where e.job_id = job_id order by e.number desc limit 1;
    end if;
    select
      bool_or(failed_at is null or w.created_at > failed_at
        or _is_due_by_wait(subject.run_at, w.created_at, w.deadline)
          and (w.deadline <= failed_at) is not true) as entered,
      bool_and(w.sleep) filter (where (w.deadline <= clock) is not true) as only_sleeps
    into waits
    from _open_waits(job_id) w
    where not w.abandoned;
    if waits.entered then
      return case when subject.run_at > clock then
        case waits.only_sleeps when true then 'sleeping' when false then 'awaiting_signal' end end;
    end if;
  end if;
  return case when subject.has_failed then 'retrying' end;
end
$$;
