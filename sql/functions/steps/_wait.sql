-- _wait: begins or continues a wait. It returns the wait's outcome, or releases the job until this
-- wait or one of those in `beside` can end. If `beside` is null, the job keeps its lease.
--
-- Locks:  the job's row FOR UPDATE; as _begin_wait, _end_wait, _end_of_waits and _release_to_wait.
-- Raises: 22023 for a null job_id or token, an invalid name or an unknown wait in `beside`; JQ004
--         if the name is that of a step; 25001 above READ COMMITTED; as _begin_wait.
create or replace function _wait(
  caller text,
  job_id bigint,
  token bigint,
  name text,
  signals text[],
  timeout interval,
  until timestamptz,
  sleep boolean,
  beside text[],
  out outcome text,
  out signal text,
  out value jsonb,
  out deadline timestamptz
)
language plpgsql
volatile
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
  unknown text;
begin
  if job_id is null or token is null then
    raise exception 'job_id and token must not be null' using errcode = '22023';
  end if;
  perform _check_step_name('name', name);
  -- An older snapshot would miss a signal that did not change the job.
  perform _require_read_committed(caller);

  -- 1. Lock the job, which excludes `signal`: either this function sees the signal, or `signal`
  -- sees the released job. Read the clock afterwards, because the lease can expire during the lock
  -- wait.
  select j.lease_until into lease_until
  -- test point: wait lock
  from job j where j.id = job_id and j.token = token for update;
  clock := _now();
  if (lease_until > clock) is not true then
    outcome := _lost_or_gone(job_id);
    return;
  end if;

  -- 2. Read the wait. Only the first call stores it, so later calls keep its signals and deadline.
  loop
    select * into wait from job_step s
    where s.job_id = job_id and s.depth = 0 and not s.is_signal and s.name = name collate "C";
    exit when found;
    perform _begin_wait(job_id, name, signals, timeout, until, sleep, clock);
  end loop;
  if wait.signal is null then
    raise exception 'the name of the wait belongs to a step'
      using errcode = 'JQ004', detail = format('job %s, name "%s"', job_id, name);
  end if;
  outcome := wait.outcome;
  deadline := wait.deadline;

  -- 3. End an open wait if one of its signals has arrived, or else if its deadline has passed.
  if outcome is null then
    select w.signals into signals from job_wait w
    where w.job_id = job_id and w.depth = 0 and w.name = name collate "C";
    -- A wait for one signal has no list in job_wait. The result is null if no signal can end the
    -- wait.
    wait.signal := _first_signal(job_id, coalesce(signals, array[wait.signal]));
    outcome := case
      when wait.signal is not null then 'signalled' when deadline <= clock then 'timed out' end;
    -- If a sweep has locked the wait or its signal, the wait stays open until a later call.
    if outcome is not null and not _end_wait(job_id, name, wait.signal, outcome) then
      outcome := null;
    end if;
  end if;

  -- 4. Return the signal, or release the job if the wait is still open and the caller allows it.
  if outcome = 'signalled' then
    select s.name, s.value into signal, value from job_step s
    where s.job_id = job_id and s.depth = 0 and s.is_signal and s.name = wait.signal;
  elsif outcome is null and beside is null then
    outcome := 'pending';
  elsif outcome is null then
    select u.name into unknown
    from unnest(beside) u (name)
    where not exists (
      select from job_step s
      where s.job_id = job_id and s.depth = 0 and not s.is_signal and s.name = u.name collate "C"
        and s.signal is not null
      offset 0);
    if found then
      raise exception 'option "beside" names a wait that has not begun'
        using errcode = '22023', detail = format('job %s, name "%s"', job_id, left(unknown, 200));
    end if;
    beside := beside || name;
    -- An earlier ack may have abandoned these waits. The job has now returned to them.
    update job_wait w
    set abandoned = false
    where w.job_id = job_id and w.depth = 0 and w.abandoned and w.name = any (beside collate "C");
    outcome := _release_to_wait(job_id, token, _end_of_waits(job_id, beside));
  end if;
end
$$;
