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
  select 'warning', 'undeclared schedule', format('schedule "%s"', s.name),
    format('application "%s" no longer declares it, but it still exists', o.application),
    format('This is expected while workers of the earlier release run. If it remains and was '
      'removed on purpose, run: select %I.unschedule(%L);', current_schema(), s.name)
  from schedule s
  -- Equal times mean that no direct call of schedule has changed it since its declaration.
  join schedule_owner o on o.schedule = s.name and o.changed_at = s.changed_at
  where o.state = 'undeclared'
    and not exists (select from dormant_schedules d where d.name = s.name);

  return query
  select 'info', 'dormant schedule', format('schedule "%s"', d.name),
    format('no worker has declared it since %s, so it enqueues no jobs', d.dormant_since),
    format('Start a worker that declares it, if it should run. Otherwise a sweep deletes it after '
      '30 days. To delete it now, run: select %I.unschedule(%L);', current_schema(), d.name)
  from dormant_schedules d;

  return query
  select 'warning', 'conflicting schedule', format('schedule "%s"', e.key),
    format('live workers have declared it in %s ways for an hour', count(distinct e.value)),
    'Only one definition is in force. Give each service''s schedule its own name, or finish the '
      'rollout. Keep the payload constant.'
  from schedule_report r
  cross join lateral jsonb_each_text(r.schedules) e
  where r.silent_at > clock and isfinite(r.silent_at)
    and r.first_seen_at <= clock - _rollout_period()
  group by e.key
  having count(distinct e.value) > 1;

  -- Only a starting worker declares, so a definition outlasts the last worker that has it.
  return query
  select 'warning', 'conflicting schedule', format('schedule "%s"', s.name),
    'the live workers that declare it have another definition than the one in force',
    'Start one of them with --force-schedules, or call declare_schedules with force => true. '
      'Keep the payload constant.'
  from schedule s
  join schedule_owner o on o.schedule = s.name and o.changed_at = s.changed_at
  join declared_schedule d on d.schedule = s.name
  join schedule_report r on r.schedules ? s.name
  where r.silent_at > clock and isfinite(r.silent_at)
  group by s.name, o.digest, d
  -- The previous query reports workers that differ from each other.
  having count(distinct r.schedules ->> s.name) = 1
    and min(r.schedules ->> s.name) <> encode(o.digest, 'base64')
    and min(r.first_seen_at) <= clock - _rollout_period()
    and not exists (select from _unreported_declarers(d) u where u.silent_at > clock);

  return query
  select 'warning', 'overwritten schedule', format('schedule "%s"', s.name),
    format('application "%s" %s it, and a direct call of schedule %s it at %s', o.application,
      case o.state when 'pruned' then 'pruned' else 'declared' end,
      case o.state when 'pruned' then 'created' else 'changed' end, s.changed_at),
    case o.state
      -- Deleting a declared schedule would stop its ticks until the next declaration.
      when 'declared' then 'To restore the declared schedule, restart a worker or call '
        'declare_schedules.'
      else format('The application no longer declares the schedule. Unless someone else needs it, '
        'run: select %I.unschedule(%L);', current_schema(), s.name) end
  from schedule s
  join schedule_owner o on o.schedule = s.name and o.changed_at <> s.changed_at
  -- A pruned schedule that returns during a rollout may come from an old worker. One that is
  -- created later is not reported.
  where o.state <> 'pruned' or s.changed_at < o.changed_at + _rollout_period();

  return query
  select 'warning', 'refused schedules', format('application "%s"', d.application),
    format('a worker declared an earlier list of schedules at %s', max(d.refused_at)),
    'This is expected during a rollout. After a rollback, start a worker with --force-schedules, '
      'or call declare_schedules with force.'
  from schedule_declaration d
  where d.refused_at > clock - interval '1 day'
  group by d.application;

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
