-- publish: adds a job to every queue subscribed to a topic, in the caller's transaction.
--
-- Locks:  as enqueue, in queue id order.
-- Raises: as enqueue, before any insert; 22023 for an invalid topic; JQ004 if strict is true and no
--         queue is subscribed; as _reject_remote_topic.
-- Notes:  Normally one statement inserts all jobs. As with enqueue, a concurrently dropped queue
--         still receives its job, which sweep later moves to dead_job.
--         A dedup_key, a queue policy or an option other than keep_done requires _publish_each.
create or replace function publish(
  topic text,
  payload jsonb default '{}',
  priority integer default 0,
  delay interval default null,
  run_at timestamptz default null,
  group_key text default null,
  headers jsonb default null,
  dedup_key text default null,
  dedup_mode text default null,
  dedup_for interval default null,
  dedup_max_wait interval default null,
  expires_in interval default null,
  strict boolean default false,
  options jsonb default '{}'
)
returns bigint
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_variable
declare
  queue_ids bigint[];
  has_remote boolean;
  targets queue[];
  target queue;
  lane bigint;
  clock timestamptz;
begin
  if _is_open_to_public() then
    perform _check_caller('publish');
  end if;
  perform _check_topic(topic);
  perform _check_dedup(dedup_key, dedup_mode, dedup_for, dedup_max_wait,
    timed => num_nonnulls(delay, run_at) > 0);
  perform _check_group(group_key);
  perform _check_duration('expires_in', expires_in);
  if strict is null then
    raise exception 'strict must not be null' using errcode = '22023';
  end if;
  priority := coalesce(priority, 0);
  headers := jsonb_build_object('topic', topic) || coalesce(headers, '{}');

  select array_agg(r.queue_id), bool_or(r.shard is not null) into queue_ids, has_remote
  from _subscribers(topic) r;
  if has_remote then
    perform _reject_remote_topic(topic);
  end if;
  targets := array(
    select q
    from (select distinct unnest(queue_ids)) r (queue_id)
    cross join lateral (
      select v from queue v where v.id = r.queue_id and v.current offset 0
    ) c (q)
    order by r.queue_id);
  if options <> '{}' then
    perform _apply_job_options(null, options) where cardinality(targets) = 0;
    targets := array(select _apply_job_options(t, options) from unnest(targets) t);
    perform _check_alignment(options, dedup_mode, dedup_for);
  end if;
  -- Validate against the smallest max_payload, and even if no queue is subscribed.
  select * into target from unnest(targets) t order by t.max_payload limit 1;
  perform _check_job(target, payload, headers, priority, delay, run_at);
  if strict and cardinality(targets) = 0 then
    raise exception 'no queue has subscribed to the topic'
      using errcode = 'JQ004',
        detail = format('topic "%s"', topic),
        hint = 'Subscribe a queue, or publish without strict.';
  end if;
  if dedup_key is not null or coalesce(options - 'keep_done', '{}') <> '{}'
    or exists (select from unnest(targets) t where t.policy <> 'standard')
  then
    return _publish_each(targets, row(
      payload, priority, delay, run_at, null, null, expires_in, null, null, null, null, null,
      group_key, dedup_key, dedup_mode, dedup_for, dedup_max_wait, null, null, null, headers,
      options)::job_request);
  end if;

  foreach target in array targets loop
    lane := _lane_id(target.id, priority);
    clock := _register_producer(lane);
    if priority <> 0 or group_key is not null then
      perform _add_lane(lane, ordered => group_key is not null);
    end if;
  end loop;
  run_at := case when delay is null then greatest(clock, run_at)
    else clock + _fixed_interval(delay) end;
  insert into job (
    lane_id, run_at, enqueued_at, settings, turn, expires_at, expires_in, keep_done, group_key,
    headers, payload
  )
  select _lane_id(t.id, priority), run_at, clock, t.version,
    case when group_key is not null then _turn_queued() end,
    run_at + coalesce(_fixed_interval(expires_in), t.expires_in), _fixed_interval(expires_in),
    t.keep_done, group_key, headers, payload
  from unnest(targets) t;
  if run_at < clock + interval '1 minute' then
    perform _notify_of_jobs(t.id,
      can_start => run_at <= clock, is_blocked => _is_held_back(t, group_key))
    from unnest(targets) t
    where not _no_idle_consumer(t.id);
  end if;
  return cardinality(targets)::bigint;
end
$$;

comment on function publish is $comment$
Adds one job to every queue that subscribes to a topic, in the caller's transaction.

Returns the number of matching queues, including those that already hold `dedup_key`. Each queue
uses its own attempt and retry settings, unless `options` has `retry_for`. The arguments that
`enqueue` also has keep their ranges and meanings.

On a shard, a call that does not come from a router raises JQ004 if the topic has subscribers on
another shard.

A job that is published while its queue is being dropped becomes dead.

Arguments:
  topic: Up to 255 bytes of words separated by dots. A word consists of ASCII letters, digits and
    `_ - : /`.
  payload: Any JSON value that fits the `max_payload` of every matching queue.
  priority: As in `enqueue`.
  delay: As in `enqueue`.
  run_at: As in `enqueue`.
  group_key: The group of the jobs. A queue with a policy ignores it.
  headers: A JSON object. The topic is added under the key `topic`, unless that key is present.
  dedup_key: Identifies duplicates, separately in each queue.
  dedup_mode: `ignore`, `replace` or `debounce`. A `singleton` queue ignores this argument and the
    next two.
  dedup_for: As in `enqueue`.
  dedup_max_wait: As in `enqueue`.
  expires_in: How long after their run time the jobs expire. Null selects each queue's setting.
  strict: If no queue matches, true raises JQ004 and false returns 0. It must not be null.
  options: The options of `enqueue`.

Errors: as `enqueue`, JQ004, 22023.

Example:
  select pgq_sql.subscribe(pattern => 'orders.#', queue => 'emails');
  select pgq_sql.publish(topic => 'orders.eu.paid', payload => '{"order": 7}');
  -- 1
$comment$;
