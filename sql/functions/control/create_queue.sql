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
  perform _set_queue_options(created.id, options, '{}');
  return true;
end
$$;

comment on function create_queue is
  'Creates a queue. Returns false and changes nothing if it already exists. The name has 1 to 100 '
  'ASCII letters, digits or the characters _ - . : / and must not start with "pgq.". The view '
  'queues describes the settings. Defaults: max_attempts 5, visibility_timeout 30 s, retry_backoff '
  'exponential, retry_factor 2, retry_delay 500 ms, retry_max_delay 5 min, retry_jitter [0.8,1.2], '
  'expires_in none, keep_done 0 (no history), keep_dead 14 days, dead_letter_queue none (dead jobs '
  'go to dead_jobs), policy standard, max_running none, rate_limit none, rate_interval 1 s, '
  'group_limit 1, dead_group skip, notify true, max_payload 1048576 bytes. The view '
  'queue_options describes the keys of options, as in {"max_backlog": 1000}. Errors: 22023, '
  'JQ001, JQ005; 25001 if dead_letter_queue is given above READ COMMITTED.';
