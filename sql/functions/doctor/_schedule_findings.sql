-- _schedule_findings: returns the findings of doctor about schedules.
create or replace function _schedule_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
volatile
set search_path from current
as $$
declare
  clock constant timestamptz := _now();
  -- Ticks fire slightly early, and a small correction of the clock needs no action.
  soon constant timestamptz := clock + interval '1 minute';
begin
  return query
  select 'error', 'schedule fails', format('schedule "%s"', s.name),
    coalesce(s.last_error, format('no such queue: queue "%s"', s.queue)),
    'The tick is retried every minute. ' || case when target.is_missing
      then format('Create the queue. If it was dropped on purpose, delete the schedule too. To do '
        'so, run: select %I.unschedule(%L);', current_schema(), s.name)
      else 'Fix the cause, or stop the ticks with pause_schedule.' end
  from schedule s
  cross join lateral (
    select not exists (select from queue q where q.name = s.queue and q.current)
  ) target (is_missing)
  where (s.last_error is not null and not _is_paused_by_import(s) or target.is_missing)
    and not exists (select from dormant_schedules d where d.name = s.name);

  return query
  select 'error', 'nobody makes the jobs of schedules', format('queue "%s"', s.queue),
    format('due at %s: %s', min(s.due_at), string_agg(s.name, ', ' order by s.name)),
    format('Start a worker with sweeps on. Or, under READ COMMITTED, claim from the queue or every '
      'minute run: select %I.sweep();', current_schema())
  from schedule s
  where s.due_at < clock - interval '2 minutes'
  group by s.queue;

  return query
  select 'info', 'dormant schedule', format('schedule "%s"', d.name),
    format('its service has run without declaring it since %s, so it enqueues no jobs',
      d.dormant_since),
    format('Start a worker that declares it, if it should run. Otherwise a sweep deletes it after '
      '30 days, unless it is paused. To delete it now, run: select %I.unschedule(%L);',
      current_schema(), d.name)
  from dormant_schedules d;

  return query
  select 'warning', 'conflicting schedule', format('schedule "%s"', c.name), c.detail, c.hint
  from _schedule_conflicts(clock) c;

  return query
  select 'warning', 'overwritten schedule', format('schedule "%s"', s.name),
    format('live workers declare it, and a direct call of schedule changed it at %s', s.changed_at),
    'To restore the declared schedule, restart a worker.'
  from schedule s
  where case when not exists (
      select from declared_schedule d where d.schedule = s.name and d.changed_at = s.changed_at)
    then s.changed_at > (select max(w.first_seen_at) from _schedule_declarers(s.name, clock) w) end;

  return query
  select 'warning', 'schedule ahead of the clock', format('schedule "%s"', s.name),
    format('no tick fires until %s', s.tick_at),
    format('Check the server''s clock, which was probably set back. Ticks that fired early can '
      'fire again if you continue from the current time. To do so, as the owner of the schema, '
      'run: update %1$I.schedules set paused = true, last_run_at = null, last_skip_at = null '
      'where name = %2$L; select %1$I.resume_schedule(%2$L);', current_schema(), s.name)
  from schedule s
  -- CASE computes a tick only for schedules that may be ahead.
  where case
    when s.paused or s.tick_at <= soon then false
    -- A tick that misfire_window drops advances the schedule without recording a time.
    when greatest(s.last_run_at, s.last_skip_at, s.changed_at) > soon
      or s.misfire_window is not null
      then s.tick_at > _next_tick(s.times, s.every, s.timezone, soon)
  end;
end
$$;
