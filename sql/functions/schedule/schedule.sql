-- schedule: makes jobs by the clock from now on; a schedule of that name is changed to this.
--
-- Locks:  the schedule's row, if anything changes: a tick that is making its job is waited for.
-- Raises: JQ001 no such queue; JQ005 unknown option; JQ007 payload or headers too large; 22023;
--         40001 above READ COMMITTED, if another has changed it since the snapshot.
-- Notes:  It says all there is: what is left out goes back to its default. Only a pause stays. So a
--         deployment may call it each time: if nothing is new, nothing is locked or written.
--         With the same times the next tick stays, also one that is late. New times count from
--         now, or from a tick that is late; never from before one that has been dealt with.
create or replace function schedule(
  name text,
  queue text,
  cron text default null,
  every interval default null,
  payload jsonb default '{}',
  timezone text default null,
  misfire text default null,
  misfire_window interval default null,
  overlap text default null,
  priority integer default null,
  max_attempts integer default null,
  visibility_timeout interval default null,
  expires_in interval default null,
  retry_backoff text default null,
  retry_factor double precision default null,
  retry_delay interval default null,
  retry_max_delay interval default null,
  retry_jitter numrange default null,
  group_key text default null,
  dedup_key text default null,
  headers jsonb default null,
  options jsonb default '{}'
)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_variable
declare
  target constant queue := _find_queue(queue);
  clock constant timestamptz := _now();
  before schedule;
  made schedule;
begin
  perform _check_caller('schedule');
  perform _check_schedule(name, misfire, misfire_window, overlap);
  perform _check_times(cron, every, timezone);
  perform _check_run_options(max_attempts, visibility_timeout, expires_in, retry_backoff,
    retry_factor, retry_delay, retry_max_delay, retry_jitter);
  perform _check_job(
    target, payload, _tick_headers(headers, name, clock), coalesce(priority, 0), null, null);
  perform _check_group(group_key);
  perform _check_dedup(dedup_key, null, null, null, timed => false);
  if target.policy <> 'standard' then
    perform _apply_policy(target, null, null, dedup_key, group_key);
  end if;
  perform _check_options(options);

  select * into before from schedule s where s.name = schedule.name collate "C";
  made := before;
  made.name := name;
  made.queue := queue;
  made.cron := cron;
  made.times := _parse_cron(cron);
  made.every := _fixed_interval(every);
  made.timezone := case when cron is not null then coalesce(timezone, 'UTC') end;
  made.misfire := coalesce(misfire, 'one');
  made.misfire_window := coalesce(
    _fixed_interval(misfire_window), case when misfire = 'skip' then interval '2 minutes' end);
  made.overlap := coalesce(overlap, 'allow');
  made.priority := coalesce(priority, 0);
  made.max_attempts := max_attempts;
  made.visibility_timeout := _fixed_interval(visibility_timeout);
  made.expires_in := _fixed_interval(expires_in);
  made.retry_backoff := retry_backoff;
  made.retry_factor := retry_factor;
  made.retry_delay := _fixed_interval(retry_delay);
  made.retry_max_delay := _fixed_interval(retry_max_delay);
  made.retry_jitter := retry_jitter;
  made.group_key := group_key;
  made.dedup_key := dedup_key;
  made.headers := headers;
  made.payload := payload;
  if made is not distinct from before then
    return false;
  end if;
  if _next_tick(made.times, made.every, made.timezone, clock) = 'infinity' then
    raise exception 'the schedule would never run'
      using errcode = '22023',
        detail = format('cron "%s"', left(cron, 200)),
        hint = 'No month has such a day.';
  end if;

  loop
    delete from schedule s where s.name = schedule.name collate "C" returning s.* into before;
    made.paused := coalesce(before.paused, false);
    made.last_run_at := before.last_run_at;
    made.last_job_id := before.last_job_id;
    made.last_skip_at := before.last_skip_at;
    made.tick_at := case
      when made.paused
        or (before.cron, before.every, before.timezone)
          is not distinct from (made.cron, made.every, made.timezone)
        then before.tick_at
      else _next_tick(made.times, made.every, made.timezone, greatest(
        before.last_run_at, before.last_skip_at,
        least(clock, before.tick_at - interval '1 microsecond')))
    end;
    made.due_at := made.tick_at;
    made.last_error := null;
    made.changed_at := clock;
    insert into schedule values (made.*) on conflict do nothing;
    exit when found;
  end loop;
  if made.tick_at < clock + interval '1 minute' then
    perform _notify_if_idle(target.id);
  end if;
  return true;
end
$$;

comment on function schedule is
  'Makes a job in a queue at each tick, under a name; a schedule of that name is changed to this. '
  'Either cron, five fields (minute, hour, day of month, month, day of week) or @hourly, @daily, '
  '@weekly, @monthly, @yearly, in timezone, an IANA name, default UTC; or every, an interval of at '
  'least 1 s, counted from 1970-01-01 UTC. Jobs have the payload, and in their headers '
  '{"schedule": name, "tick": instant}; priority and the other options as in enqueue. misfire: of '
  'ticks that were missed run the last one (one, the default), each (all), or none (skip); none '
  'that is later than misfire_window, default 2 min with skip, else unlimited. overlap: whether '
  'a tick makes a job while the one before is not finished, allow (the default) or skip. Answers '
  'whether anything changed. Errors: JQ001, JQ005, JQ007, 22023.';
