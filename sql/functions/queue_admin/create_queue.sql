-- create_queue: creates a queue if it does not exist.
--
-- Locks:  as _lock_queue_table, unless the queue exists.
-- Raises: 22023 for an invalid name or setting; JQ001 no such dead-letter queue; JQ005 unknown
--         option; 25001 if dead_letter_queue is given above READ COMMITTED.
-- Notes:  An existing queue is left unchanged, so every deployment can repeat the call.
create or replace function create_queue(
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
  given queue;
  created queue;
begin
  perform _check_caller('create_queue');
  perform _check_queue_name(queue);
  if options ->> 'retry_for' is not null then
    select * into max_attempts, retry_backoff, retry_factor, retry_delay, retry_max_delay,
      retry_jitter
    from _retry_settings(options, expires_in,
      max_attempts, retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter);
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
  created := _apply_queue_settings(null, given, dead_letter_queue, '{}');
  if exists (select from queue q where q.name = create_queue.queue collate "C" and q.current) then
    return false;
  end if;
  perform _lock_queue_table(linking => dead_letter_queue is not null);
  if dead_letter_queue is not null then
    -- It may have been dropped before the lock was granted.
    created.dead_letter_queue_id := (_find_queue(dead_letter_queue)).id;
  end if;
  created.version := nextval(pg_get_serial_sequence('queue', 'version'));
  created.id := nextval(pg_get_serial_sequence('queue', 'id'));
  created.current := true;
  created.name := queue;
  created.paused := false;
  created.created_at := _now();
  insert into queue overriding system value values (created.*)
  on conflict (name) where current do nothing;
  if not found then
    return false;
  end if;
  insert into lane (id) values (_lane_id(created.id));
  perform _set_queue_options(created.id, options, reset => _queue_option_names());
  perform _notify_queue_change(created, dropped => false);
  return true;
end
$$;

comment on function create_queue is $comment$
Creates a queue if it does not exist.

Returns false and changes nothing if the queue exists. A null setting takes the default that its
description names. Intervals are 0 to 9007199254740 ms.

Arguments:
  queue: The name, 1 to 100 ASCII letters, digits or the characters `_ - . : /`. It must not start
    with `pgq.`.
  max_attempts: The maximum number of attempts of a job, including the first. At least 1. Null means
    25. With the default delays, a failing job is then retried for more than a day.
  visibility_timeout: The duration of a lease, at least 1 ms. Null means 30 s.
  retry_backoff: How retry delays grow: `fixed`, `linear` or `exponential`. Null means
    `exponential`.
  retry_factor: The growth factor of exponential backoff, 1 to 1000. Null means 2.
  retry_delay: The delay before the first retry. Null means 500 ms.
  retry_max_delay: The delay at which the backoff stops growing, before jitter. Null means 3 hours.
    It does not shorten a `retry_delay` that was given for the queue or a job.
  retry_jitter: The range of a random factor on each retry delay, within `[0,10]`. Null means
    `[0.8,1.2]`.
  expires_in: How long after its run time an unfinished job expires. Null means never.
  keep_done: How long done and cancelled jobs are kept. 0 keeps none. Null means 2 days.
  keep_dead: How long dead jobs are kept. Null means forever. Under that value, a job that has
    expired is still deleted after 14 days, with the descendants that died with it.
  dead_letter_queue: An existing queue that receives the dead jobs. If null, they go to `dead_jobs`.
  policy: The limit on jobs per dedup key: `standard`, `short`, `singleton`, `stately` or
    `exclusive`, as the view `queues` describes them. Null means `standard`.
  max_running: The maximum number of running jobs, 1 to 10000. Null means no limit.
  rate_limit: The maximum number of attempts that start in any `rate_interval`, 1 to 10000. Null
    means no limit.
  rate_interval: The window of `rate_limit`, at least 1 ms. Null means 1 s.
  group_limit: The maximum number of running jobs per group, 1 to 10000 or `unlimited()`. Null means
    1, which runs them in order. Above 1, they start by priority, and a job frees its slot while it
    waits for a retry.
  dead_group: What a dead job does to its group: `skip` runs the next job, and `block` stops the
    group. `block` is not allowed with a `dead_letter_queue`. Null means `skip`.
  notify: Whether idle consumers are notified of new jobs. Null means true.
  max_payload: The maximum size of a payload as JSON text, 1 to 268435455 bytes. Null means 1048576.
  options: A JSON object with any of the keys below. The view `queue_options` shows them,
    except `retry_for`.

Options:
  group_order: `fifo` (the default) makes claims prefer the oldest job. `round_robin` makes them
    visit the groups of a priority in turn.
  group_rate_limit: The maximum number of attempts of one group that start in any
    `group_rate_interval`, 1 to 1000000 or `unlimited()`. The default is no limit.
  group_rate_interval: The window of `group_rate_limit`, at least 1 ms. The default is 1 s.
  limits: An array of up to 8 names of limits that `set_limit` has created. Each claim of a job is
    charged to all of them.
  max_backlog: The number of ready jobs above which `doctor` reports the queue, 0 to 1000000000.
  max_crashes: A job is dead when it has crashed this many times in a row, even if it has attempts
    left. 4 to 1000000 or `unlimited()`. The default is 6. It also applies to existing jobs, but not
    to those of an outbox. A crash is an expired lease, or the action `crash` of `settle_and_claim`.
    `announce_stop` and `report_outage` exempt a lease. Any other end of an attempt, such as at
    `max_run_time`, or a redrive, resets the count. A healthy job can crash three times beside a
    faulty one, and twice more for each further one. A queue without a limit has no row for this
    option in `queue_options`.
  max_run_time: The longest duration of an attempt, at least 1 ms. The default is no limit.
  retry_for: How long a failing job is retried, 1 s to 10 years. It chooses `max_attempts` and the
    retry settings that the call does not give, and only those are stored. The delays add up to at
    least this time at the lowest jitter. Unless the given settings prevent it, the first retry
    comes within a minute. Settings that contradict it are an error, and a shorter `expires_in`
    applies with a warning.

Errors: JQ001, JQ005, 22023; 25001 if `dead_letter_queue` is given above READ COMMITTED.

Example:
  select pgq_sql.create_queue('reports', max_attempts => 10, options => '{"max_backlog": 1000}');
  -- t
$comment$;
