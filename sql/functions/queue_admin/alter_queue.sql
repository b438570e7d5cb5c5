-- alter_queue: changes the settings of a queue by adding a new version of them.
--
-- Locks:  as _lock_limits and _wake_groups; the rows of throttle (SKIP LOCKED).
-- Raises: JQ001 no such queue; as _apply_queue_settings; JQ005 unknown option; 25001 if
--         dead_letter_queue is given above READ COMMITTED.
create or replace function alter_queue(
  queue text,
  max_attempts integer default null,
  visibility_timeout interval default null,
  retry_backoff text default null,
  retry_factor double precision default null,
  retry_delay interval default null,
  retry_max_delay interval default null,
  retry_jitter numrange default null,
  expires_in interval default null,
  keep_done interval default null,
  keep_dead interval default null,
  dead_letter_queue text default null,
  policy text default null,
  max_running integer default null,
  rate_limit integer default null,
  rate_interval interval default null,
  group_limit integer default null,
  dead_group text default null,
  notify boolean default null,
  max_payload integer default null,
  reset text[] default '{}',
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
  before queue;
  given queue;
  updated queue;
  options_changed boolean;
  sets_group_rate constant boolean := options ?| '{group_rate_limit,group_rate_interval}'
    or reset && '{group_rate_limit,group_rate_interval}';
begin
  perform _check_caller('alter_queue');
  before := _lock_limits(queue,
    lifting => sets_group_rate or exists (
      select from queue q
      where q.name = queue collate "C" and q.current and q.group_limit < group_limit),
    linking => dead_letter_queue is not null);
  if options ->> 'retry_for' is not null then
    select * into max_attempts, retry_backoff, retry_factor, retry_delay, retry_max_delay,
      retry_jitter
    from _retry_settings(options,
      coalesce(expires_in, (_reset_queue_settings(before, reset)).expires_in),
      max_attempts, retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter);
  elsif options -> 'retry_for' = 'null' or 'retry_for' = any (reset) then
    reset := reset || '{max_attempts, retry_backoff, retry_factor, retry_delay, retry_max_delay,
      retry_jitter}'::text[];
  end if;
  if options -> 'retry_for' is not null then
    options := options - 'retry_for';
  end if;
  perform _check_queue_options(options);
  select given.version, given.id, given.current, given.name, max_attempts, visibility_timeout,
    retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter, expires_in, keep_done,
    keep_dead, given.dead_letter_queue_id, policy, max_running, rate_limit, rate_interval,
    group_limit, dead_group, notify, max_payload, given.paused, given.created_at
  into given;
  updated := _apply_queue_settings(before, given, dead_letter_queue, reset);
  options_changed := _set_queue_options(before.id, options, reset);
  if options_changed and sets_group_rate then
    perform _wake_groups(before, null);
  end if;
  if options_changed and (options ? 'limits' or 'limits' = any (reset)) then
    perform _notify_if_idle(before.id);
  end if;
  if updated is not distinct from before then
    return options_changed;
  end if;
  update queue q set current = false where q.version = before.version;
  updated.version := nextval(pg_get_serial_sequence('queue', 'version'));
  updated.created_at := _now();
  insert into queue overriding system value values (updated.*);
  if (updated.max_running, updated.rate_limit, updated.rate_interval)
    is distinct from (before.max_running, before.rate_limit, before.rate_interval)
  then
    -- Claims record their leases only while the queue has a limit, so the first claim under a new
    -- one must find them. A locked row is being replaced by an open claim.
    if coalesce(before.max_running, before.rate_limit) is null
      or coalesce(updated.max_running, updated.rate_limit) is null
    then
      delete from throttle t where t.ctid = any (array(
        select x.ctid from throttle x where x.queue_id = updated.id for update skip locked));
    end if;
    -- Idle consumers sleep until the time that the old limits allowed.
    if coalesce(before.max_running, before.rate_limit) is not null then
      perform _notify_if_idle(updated.id);
    end if;
  end if;
  if updated.group_limit > before.group_limit then
    -- Later claims unpark any jobs beyond the first batch.
    perform _wake_groups(updated, null);
    perform _retry_unparks(updated.id, 1000);
  end if;
  return true;
end
$$;

comment on function alter_queue is $comment$
Changes the settings of a queue.

Returns whether anything changed. A null argument leaves its setting unchanged. The ranges and
defaults are those of `create_queue`.

Existing jobs keep the settings that they were enqueued with. Changes to `notify`, `keep_dead`,
`dead_letter_queue`, `group_order`, `max_crashes`, `max_run_time` and the concurrency and rate
limits also apply to existing jobs. The action `reconfigure` of `change_jobs` gives them the other
current settings.

Arguments:
  queue: The name of the queue.
  max_attempts: As in `create_queue`.
  visibility_timeout: As in `create_queue`.
  retry_backoff: As in `create_queue`.
  retry_factor: As in `create_queue`.
  retry_delay: As in `create_queue`.
  retry_max_delay: As in `create_queue`.
  retry_jitter: As in `create_queue`.
  expires_in: As in `create_queue`.
  keep_done: As in `create_queue`.
  keep_dead: As in `create_queue`.
  dead_letter_queue: The queue that receives the dead jobs. Its own dead letters must not lead back
    to this queue.
  policy: As in `create_queue`.
  max_running: As in `create_queue`.
  rate_limit: As in `create_queue`.
  rate_interval: As in `create_queue`.
  group_limit: As in `create_queue`.
  dead_group: As in `create_queue`.
  notify: As in `create_queue`.
  max_payload: As in `create_queue`.
  reset: The names of settings and options to restore to their defaults.
    `retry_for` stands for `max_attempts` and the five retry settings.
  options: A JSON object with the options of `create_queue` to change. A JSON null restores an
    option's default.

Errors: JQ001, JQ004, JQ005, 22023; 25001 if `dead_letter_queue` is given above READ COMMITTED.

Example:
  select pgq_sql.alter_queue('emails', max_running => 20, reset => '{keep_done}');
  -- t
$comment$;
