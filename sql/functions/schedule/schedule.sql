-- schedule: creates or replaces a named schedule of recurring jobs.
--
-- Locks:  its row of declared_schedule, if any; the schedule's row, if it changes; waits for a tick
--         in progress.
-- Raises: JQ001 no such queue; JQ005 unknown option; JQ007 payload or headers too large; 22023;
--         40001 above READ COMMITTED if the schedule changed after the snapshot.
-- Notes:  Omitted arguments return to their defaults; only a pause is kept. An identical call
--         leaves the schedule's row alone, so every deployment can repeat it.
--         If the timing is unchanged, the next tick is kept, even if overdue.
--         The row is updated in place, so that a statement that waits for it finds it afterwards.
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
  updated schedule;
begin
  perform _check_caller('schedule');
  perform _check_schedule(name, misfire, misfire_window, overlap);
  perform _check_times(cron, every, timezone);
  perform _check_run_options(max_attempts, visibility_timeout, expires_in, retry_backoff,
    retry_factor, retry_delay, retry_max_delay, retry_jitter);
  if options ->> 'retry_for' is not null then
    select * into max_attempts, retry_backoff, retry_factor, retry_delay, retry_max_delay,
      retry_jitter
    from _retry_settings(options, coalesce(expires_in, target.expires_in),
      max_attempts, retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter);
    options := options - 'retry_for';
  end if;
  perform _check_job(
    target, payload, _tick_headers(headers, name, clock), coalesce(priority, 0), null, null);
  perform _check_group(group_key);
  perform _check_dedup(dedup_key, null, null, null, timed => false);
  if target.policy <> 'standard' then
    perform _apply_policy(target, null, null, dedup_key, group_key);
  end if;
  perform _apply_job_options(target, options);
  if jsonb_strip_nulls(options) ?| '{external_id,dedup_aligned,dedup_offset}' then
    raise exception 'external_id, dedup_aligned and dedup_offset are not allowed in a schedule'
      using errcode = '22023';
  end if;
  options := nullif(jsonb_strip_nulls(options), '{}');

  -- Even an identical call exempts a declared schedule from dormancy, until it is declared again.
  perform _revive_schedule(name);
  delete from declared_schedule d where d.schedule = name collate "C";

  select * into before from schedule s where s.name = schedule.name collate "C";
  if before.every is distinct from _fixed_interval(every) then
    perform _check_period('every', every);
  elsif _has_months(every) then
    -- Earlier releases accepted months. An error would fail every deployment that repeats the call.
    raise warning 'schedule "%" keeps a fixed interval that does not follow the calendar', name
      using errcode = '01JQ1', hint = 'Replace every with cron => ''@monthly'' or ''@yearly''.';
  end if;
  updated := before;
  updated.name := name;
  updated.queue := queue;
  updated.cron := cron;
  updated.times := _parse_cron(cron);
  updated.every := _fixed_interval(every);
  updated.timezone := case when cron is not null then coalesce(timezone, 'UTC') end;
  updated.misfire := coalesce(misfire, 'one');
  updated.misfire_window := _misfire_window(misfire, _fixed_interval(misfire_window));
  updated.overlap := coalesce(overlap, 'allow');
  updated.priority := coalesce(priority, 0);
  updated.max_attempts := max_attempts;
  updated.visibility_timeout := _fixed_interval(visibility_timeout);
  updated.expires_in := _fixed_interval(expires_in);
  updated.retry_backoff := retry_backoff;
  updated.retry_factor := retry_factor;
  updated.retry_delay := _fixed_interval(retry_delay);
  updated.retry_max_delay := _fixed_interval(retry_max_delay);
  updated.retry_jitter := retry_jitter;
  updated.group_key := group_key;
  updated.dedup_key := dedup_key;
  updated.headers := headers;
  updated.payload := payload;
  if updated is not distinct from before and options is not distinct from (
    select o.options from schedule_option o where o.schedule = updated.name)
    and not _is_paused_by_import(before)
  then
    return false;
  end if;
  perform _check_schedule_runs(updated, clock);

  loop
    select * into before from schedule s where s.name = schedule.name collate "C" for update;
    delete from pruned_pause p where p.schedule = updated.name;
    if found and before.name is null then
      raise warning 'schedule "%" is paused, as it was when it was pruned', name
        using errcode = '01JQ1', hint = 'Call resume_schedule to start it.';
      before.paused := true;
      before.tick_at := 'infinity';
    end if;
    updated.paused := coalesce(before.paused, false) and not _is_paused_by_import(before);
    updated.last_run_at := before.last_run_at;
    updated.last_job_id := before.last_job_id;
    updated.last_skip_at := before.last_skip_at;
    updated.tick_at := case
      when _is_paused_by_import(before) then _tick_after_change(before, updated, clock)
      when updated.paused
        or (before.cron, before.times, before.every, before.timezone)
          is not distinct from (updated.cron, updated.times, updated.every, updated.timezone)
        then before.tick_at
      else _tick_after_change(before, updated, clock)
    end;
    updated.due_at := updated.tick_at;
    updated.last_error := null;
    updated.changed_at := clock;
    if before.name is null then
      insert into schedule values (updated.*) on conflict do nothing;
    else
      -- The trigger schedule_edited takes an update that keeps tick_at for an edit of the view.
      update schedule s set tick_at = '-infinity' where s.name = updated.name;
      update schedule s
      set (name, queue, cron, times, every, timezone, misfire, misfire_window, overlap, priority,
        max_attempts, visibility_timeout, expires_in, retry_backoff, retry_factor, retry_delay,
        retry_max_delay, retry_jitter, group_key, dedup_key, headers, payload, changed_at, paused,
        tick_at, due_at, last_run_at, last_job_id, last_skip_at, last_error) = row(updated.*)
      where s.name = updated.name;
    end if;
    exit when found;
  end loop;
  delete from schedule_option o where o.schedule = updated.name;
  insert into schedule_option select name, options where options is not null;
  if updated.tick_at < clock + interval '1 minute' then
    perform _notify_of_jobs(target.id, can_start => updated.tick_at <= clock);
  end if;
  return true;
end
$$;

comment on function schedule is $comment$
Creates or replaces a named schedule that enqueues a job at each tick.

Pass either `cron` or `every`. Returns whether anything changed. When a schedule is replaced,
omitted arguments return to their defaults, and a pause is kept, except that of `import_jobs`.

The arguments from `priority` on apply to each job, as in `enqueue`. From `max_attempts` to
`retry_jitter`, null means the queue's setting.

A schedule is *frequent* at a tick if the next tick is less than an hour later, and `misfire` is not
`all`. That tick's job has at most 5 attempts, unless the schedule sets `max_attempts` or
`retry_for`. If the queue keeps dead jobs forever, the job's `keep_dead` defaults to 14 days.

Claims on the queue and `sweep` fire the schedule. Ticks during a pause are not missed ticks. A tick
whose enqueue fails is retried every minute, and the view `schedules` shows `last_error`.

Arguments:
  name: The name of the schedule, 1 to 200 bytes.
  queue: The queue that receives the jobs.
  cron: A cron expression, as in `next_runs`.
  every: An interval of at least 1 s, counted from 1970-01-01 UTC. It cannot have months or years;
    use `cron` for those. A call that repeats the stored interval in months only warns.
  payload: The payload of each job, any JSON value.
  timezone: The time zone of `cron`, as in `next_runs`. Null means UTC.
  misfire: Which missed ticks run: the latest (`one`), each (`all`) or none (`skip`). Null means
    `one`.
  misfire_window: A tick that is overdue by more than this is dropped. At least 1 s. Null means 2
    min with `skip`, and otherwise no limit.
  overlap: `allow`, or `skip` to omit a tick while the previous job is unfinished. Null means
    `allow`.
  priority: -32768 to 32767. Higher runs first. Null means 0.
  max_attempts: As in `enqueue`.
  visibility_timeout: As in `enqueue`.
  expires_in: As in `enqueue`.
  retry_backoff: As in `enqueue`.
  retry_factor: As in `enqueue`.
  retry_delay: As in `enqueue`.
  retry_max_delay: As in `enqueue`.
  retry_jitter: As in `enqueue`.
  group_key: The group of each job, 1 to 1000 bytes. Null means none.
  dedup_key: The dedup key of each job, 1 to 1000 bytes. Null means none.
  headers: A JSON object, or null. Each job also gets the headers `schedule` (the name) and `tick`
    (the time).
  options: The options of `enqueue`, except `external_id`, `dedup_aligned` and `dedup_offset`.

Errors: JQ001, JQ005, JQ007, 22023; 40001 above READ COMMITTED if the schedule changed concurrently.

Example:
  select pgq_sql.schedule(
    'digest', 'emails', cron => '0 8 * * mon-fri', timezone => 'Europe/Berlin',
    payload => '{"template": "digest"}', overlap => 'skip');
  -- t
$comment$;
