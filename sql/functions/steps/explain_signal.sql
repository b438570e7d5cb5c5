-- explain_signal: returns why a signal is too late, and the signals for which a job waits.
--
-- Raises: 22023 for a null job_id or an invalid name.
create or replace function explain_signal(
  job_id bigint,
  name text,
  out too_late text,
  out waiting_for text[]
)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  subject record;
begin
  perform _check_not_null('job_id', job_id);
  perform _check_step_name('name', name);
  waiting_for := '{}';
  select j.expires_at <= _now() as expired,
    j.payload ->> 'schema' = 'pgq_sql.dead-letter.v1' as is_letter
  into subject
  from job j where j.id = job_id;
  if not found then
    -- A job that is not live is in dead_job, has become a dead letter with another id, or is gone.
    too_late := case when exists (select from dead_job d where d.id = job_id)
      or _letter_of(job_id) is not null then 'dead' end;
  elsif subject.expired then
    too_late := 'expired';
  else
    waiting_for := array(
      select distinct u.signal collate "C"
      from _open_waits(job_id) w, unnest(w.signals) u (signal)
      where not w.abandoned and not w.sleep
      order by 1);
    too_late := case
      -- An open wait can take the signal, even in a dead letter or after an earlier wait timed out.
      when name = any (waiting_for) then null
      when subject.is_letter then 'dead'
      when exists (
        select from job_step s
        -- Only a wait for several signals lists them in job_wait.
        left join lateral (
          select x.signals from job_wait x
          where x.job_id = s.job_id and x.depth = 0 and x.name = s.name offset 0) w on true
        where s.job_id = job_id and s.depth = 0 and not s.is_signal and s.outcome = 'timed out'
          and name collate "C" = any (coalesce(w.signals, array[s.signal]))) then 'timed out'
    end;
  end if;
  -- A signal that a wait has taken was in time, whatever has happened to the job since.
  if exists (
    select from job_step s
    where s.job_id = job_id and s.depth = 0 and s.is_signal and s.name = name collate "C"
      and s.outcome = 'delivered')
  then
    too_late := null;
  end if;
end
$$;

comment on function explain_signal is $comment$
Returns whether a signal is too late for a job, and which signals the job is waiting for.

Call it after `signal` has returned `stored`. `too_late` is null if a wait has taken the signal or
the job is gone. Otherwise it is null or one of these:

* `timed out`: a wait for the signal has timed out. Only a later wait can take the signal.
* `dead`: the job is dead or is a dead letter. It keeps the signal for a redrive.
* `expired`: the job has expired, and will be dead after the next sweep.

`waiting_for` has the signals of the job's open waits, other than sleeps. It is empty if the job is
not live or has expired.

Arguments:
  job_id: The id of the job.
  name: The name of the signal, 1 to 200 bytes.

Errors: 22023.

Example:
  select pgq_sql.wait_for(job_id => 1, token => 1, name => 'approved');
  select pgq_sql.signal(job_id => 1, name => 'aproved');
  -- stored
  select too_late, waiting_for[1] from pgq_sql.explain_signal(job_id => 1, name => 'aproved');
  -- null | approved
$comment$;
