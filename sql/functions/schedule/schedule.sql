-- schedule: creates or replaces a named schedule of recurring jobs.
--
-- Locks:  its row of declared_schedule, if any; as _store_schedule and _release_ticks.
-- Raises: as _checked_schedule and _store_schedule.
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
  given schedule;
  checked record;
begin
  perform _check_caller('schedule');
  given.name := name;
  given.queue := queue;
  given.cron := cron;
  given.every := every;
  given.payload := payload;
  given.timezone := timezone;
  given.misfire := misfire;
  given.misfire_window := misfire_window;
  given.overlap := overlap;
  given.priority := priority;
  given.max_attempts := max_attempts;
  given.visibility_timeout := visibility_timeout;
  given.expires_in := expires_in;
  given.retry_backoff := retry_backoff;
  given.retry_factor := retry_factor;
  given.retry_delay := retry_delay;
  given.retry_max_delay := retry_max_delay;
  given.retry_jitter := retry_jitter;
  given.group_key := group_key;
  given.dedup_key := dedup_key;
  given.headers := headers;
  checked := _checked_schedule(given, options);

  -- Even after an identical call, the schedule no longer depends on workers.
  delete from declared_schedule d where d.schedule = name collate "C";
  if found then
    perform _release_ticks(name);
  end if;
  return _store_schedule(checked.given, checked.options, null);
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
  cron: As in `next_runs`.
  every: An interval of at least 1 s, counted from 1970-01-01 UTC. It cannot have months or years;
    use `cron` for those. A call that repeats the stored interval in months only warns.
  payload: The payload of each job, any JSON value.
  timezone: As in `next_runs`.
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
