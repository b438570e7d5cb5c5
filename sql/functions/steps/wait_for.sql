-- wait_for: returns the outcome of a named wait, or releases the job until the wait can end.
--
-- Locks:  the job's row FOR UPDATE; as _insert_step, _end_wait and _release_to_wait.
-- Raises: 22023 for a null job_id or token, an invalid name or an invalid timeout; JQ004 if the
--         name is that of a step; 25001 above READ COMMITTED; as _insert_step.
-- Notes:  The job's lock excludes `signal`. Either this function sees the signal, or `signal` sees
--         the released job. An older snapshot would miss a signal that did not change the job.
--         If a sweep keeps the wait from ending, the job tries again after a second.
create or replace function wait_for(
  job_id bigint,
  token bigint,
  name text,
  timeout interval default null,
  signal text default null,
  out outcome text,
  out value jsonb,
  out deadline timestamptz
)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  lease_until timestamptz;
  clock timestamptz;
  wait job_step;
begin
  if job_id is null or token is null then
    raise exception 'job_id and token must not be null' using errcode = '22023';
  end if;
  perform _check_step_name('name', name), _check_step_name('signal', coalesce(signal, name));
  perform _check_duration('timeout', timeout);
  perform _require_read_committed('wait_for');
  select j.lease_until into lease_until
  -- test point: wait lock
  from job j where j.id = job_id and j.token = token for update;
  clock := _now();
  if (lease_until > clock) is not true then
    outcome := _lost_or_gone(job_id);
    return;
  end if;

  perform _insert_step(
    job_id, false, name, null, coalesce(signal, name), clock + _fixed_interval(timeout));
  select * into wait from job_step s
  where s.job_id = job_id and s.depth = 0 and not s.is_signal and s.name = name collate "C";
  if wait.signal is null then
    raise exception 'the name of the wait belongs to a step'
      using errcode = 'JQ004', detail = format('job %s, name "%s"', job_id, name);
  end if;
  outcome := wait.outcome;
  deadline := wait.deadline;

  if outcome is null then
    perform from job_step s
    where s.job_id = job_id and s.depth = 0 and s.is_signal and s.name = wait.signal
      and s.outcome is null;
    outcome := case when found then 'signalled' when deadline <= clock then 'timed out' end;
    if outcome is null then
      outcome := _release_to_wait(job_id, token, deadline);
    elsif not _end_wait(job_id, name, wait.signal, outcome) then
      outcome := _release_to_wait(job_id, token, clock + interval '1 second');
    end if;
  end if;
  if outcome = 'signalled' then
    select s.value into value from job_step s
    where s.job_id = job_id and s.depth = 0 and s.is_signal and s.name = wait.signal;
  end if;
end
$$;

comment on function wait_for is $comment$
Returns a signal of a running job, or releases the job until the signal arrives.

`outcome` is one of these:

* `signalled`: `value` is the signal's value. Each signal ends one wait.
* `timed out`: the deadline has passed.
* `waiting`: the job was released without using an attempt, and the handler must stop. The job runs
  again at the signal or the deadline.
* `lost` or `gone`, as in `ack`.

After `signalled` or `timed out`, every later call with this name returns the same. To sleep, wait
for a signal that nobody sends.

Arguments:
  job_id: The job, as `claim` returned it.
  token: The token of the lease, as `claim` returned it.
  name: The name of the wait, 1 to 200 bytes. It must differ from the names of the job's steps.
  timeout: How long from now the wait times out. Only the first call with this name sets the
    deadline. Null means no deadline.
  signal: The name of the signal to wait for. Null means the name of the wait.

Errors: 22023, JQ004 (the name belongs to a step), JQ008; 25001 above READ COMMITTED.

Example:
  select outcome
  from pgq_sql.wait_for(job_id => 1, token => 1, name => 'approved', timeout => '3 days');
  -- waiting
  select pgq_sql.signal(job_id => 1, name => 'approved');
  -- delivered
$comment$;
