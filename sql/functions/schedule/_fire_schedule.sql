-- _fire_schedule: makes the jobs of a schedule whose tick has come, at most n, and moves it on.
--
-- Locks:  the schedule's row, which the caller has locked already; as enqueue.
-- Raises: as enqueue, and nothing is done.
-- Notes:  Of several ticks the last one runs, and with misfire `all` each. A job gets the tick's
--         instant as run_at: it may be made just before. Another that has its dedup_key may leave
--         no room for it, as may the queue's policy. What stands in the way of one tick does so for
--         all that are due: they are left out together.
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
  full_up boolean := due.overlap = 'skip'
    and exists (select from job j where j.id = due.last_job_id);
  tick timestamptz := due.tick_at;
  following timestamptz;
  entered record;
  made bigint := 0::bigint;
begin
  if tick < until - due.misfire_window then
    tick := _next_tick(
      due.times, due.every, due.timezone, until - due.misfire_window - interval '1 microsecond');
  end if;
  while tick <= until and made < n loop
    following := _next_tick(due.times, due.every, due.timezone, tick);
    if following <= until and (due.misfire <> 'all' or full_up) then
      tick := _latest_tick(due.times, due.every, due.timezone, following, until);
      following := _next_tick(due.times, due.every, due.timezone, tick);
    end if;
    if not full_up then
      entered := enqueue(
        due.queue, due.payload, due.priority, run_at => tick, max_attempts => due.max_attempts,
        visibility_timeout => due.visibility_timeout, expires_in => due.expires_in,
        retry_backoff => due.retry_backoff, retry_factor => due.retry_factor,
        retry_delay => due.retry_delay, retry_max_delay => due.retry_max_delay,
        retry_jitter => due.retry_jitter, group_key => due.group_key,
        dedup_key => due.dedup_key, headers => _tick_headers(due.headers, due.name, tick));
    end if;
    if full_up or entered.outcome = 'existing' then
      due.last_skip_at := tick;
      full_up := true;
    else
      due.last_run_at := tick;
      due.last_job_id := entered.job_id;
      made := made + 1;
      full_up := due.overlap = 'skip';
    end if;
    tick := following;
  end loop;
  update schedule s
  set tick_at = tick, due_at = tick, last_run_at = due.last_run_at,
    last_job_id = due.last_job_id, last_skip_at = due.last_skip_at, last_error = null
  where s.name = due.name;
  return made;
end
$$;

comment on function _fire_schedule is
  'Makes the jobs of a schedule''s ticks up to an instant; answers how many. Private.';
