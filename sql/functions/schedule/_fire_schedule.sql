-- _fire_schedule: enqueues up to n jobs for the due ticks of a schedule, and returns the count.
--
-- Locks:  the schedule's row, which the caller already holds; as enqueue.
-- Raises: as enqueue.
-- Notes:  If several ticks are due, only the latest runs, unless misfire is `all`.
--         If overlap, the dedup key or the queue's policy blocks one tick, it blocks all due ticks,
--         so they are skipped together.
--         A worker's schedule has one waiting job at a time while that worker is not live. If
--         another live worker declares it, that one takes over with its next report.
create or replace function _fire_schedule(locked schedule, until timestamptz, n integer)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  due schedule := locked;
  blocked boolean := due.overlap = 'skip' and _can_run(due.last_job_id);
  tick timestamptz := due.tick_at;
  following timestamptz;
  result record;
  new_job_id bigint;
  enqueued bigint := 0::bigint;
  declared record;
  due_again_at timestamptz;
begin
  select d.dormant_since is not null as is_dormant,
    d.instance is not null and not _is_live_declarer(d.instance, _now()) as lacks_worker
  into declared
  from declared_schedule d where d.schedule = due.name and d.changed_at = due.changed_at;
  -- In both cases tick_at stays, so that misfire applies to the ticks that are held back.
  if declared.is_dormant then
    update schedule s set due_at = 'infinity', last_error = null where s.name = due.name;
    return enqueued;
  elsif declared.lacks_worker then
    n := case when exists (
        select from job j where j.id = due.last_job_id and not _has_started(j.token))
      and _can_run(due.last_job_id) then 0 else 1 end;
    -- A consumer that does not declare the schedule may start the waiting job.
    due_again_at := least(
      _next_tick(due.times, due.every, due.timezone, until), until + interval '1 minute');
  end if;
  if tick < until - due.misfire_window then
    tick := _next_tick(
      due.times, due.every, due.timezone, until - due.misfire_window - interval '1 microsecond');
  end if;
  while tick <= until and enqueued < n loop
    following := _next_tick(due.times, due.every, due.timezone, tick);
    if following <= until and (due.misfire <> 'all' or blocked) then
      tick := _latest_tick(due.times, due.every, due.timezone, following, until);
      following := _next_tick(due.times, due.every, due.timezone, tick);
    end if;
    if not blocked then
      result := _enqueue_tick(due, tick);
      blocked := result.outcome = 'existing';
      new_job_id := result.job_id;
    end if;
    if blocked then
      due.last_skip_at := tick;
    else
      due.last_run_at := tick;
      due.last_job_id := new_job_id;
      enqueued := enqueued + 1;
      blocked := due.overlap = 'skip';
    end if;
    tick := following;
  end loop;
  update schedule s
  set tick_at = tick, due_at = greatest(tick, due_again_at), last_run_at = due.last_run_at,
    last_job_id = due.last_job_id, last_skip_at = due.last_skip_at, last_error = null
  where s.name = due.name;
  return enqueued;
end
$$;
