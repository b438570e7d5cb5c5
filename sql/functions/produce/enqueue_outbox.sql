-- enqueue_outbox: stores a job for a queue of another installation in a local queue.
--
-- Locks:  as enqueue.
-- Raises: JQ004 if the outbox has a policy; as enqueue.
-- Notes:  The payload of the outbox job is the message that deliver_outbox reads. Its id is random,
--         so it is unique among all outboxes and survives redrive, export and import.
--         Arguments are validated now, while the producer can still handle the error.
--         Jobs whose order matters share a group of the outbox.
create or replace function enqueue_outbox(
  outbox text,
  queue text,
  payload jsonb default '{}',
  headers jsonb default null,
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
  source constant queue := _find_queue(outbox);
  a job_request;
begin
  if _is_open_to_public() then
    perform _check_caller('enqueue_outbox');
  end if;
  if source.policy <> 'standard' then
    raise exception 'an outbox must have the policy standard'
      using errcode = 'JQ004', detail = format('queue "%s"', outbox);
  end if;
  perform _check_queue_name(queue);
  options := coalesce(options, '{}');
  a := _outbox_request(payload, headers, options);
  perform _check_job(source, payload, headers, coalesce(a.priority, 0), a.delay, a.run_at);
  if options <> '{}' then
    -- As written, because _check_alignment rejects months.
    a.dedup_for := (options ->> 'dedup_for')::interval;
    -- The queue of on_failure is in the database that receives the job.
    perform _apply_job_options(source, a.options - 'on_failure'), _checked_request(a);
    if options -> 'on_failure' <> 'null' then
      perform _follow_up_request(options -> 'on_failure');
    end if;
    if options ->> 'retry_for' is not null then
      perform _apply_retry_for(null, a);
    end if;
    options := options - 'delay'
      || jsonb_strip_nulls(jsonb_build_object('run_at', coalesce(_now() + a.delay, a.run_at)));
  end if;
  return (enqueue(
    outbox,
    jsonb_build_object(
      'id', gen_random_uuid(), 'payload', payload, 'headers', headers, 'options', options),
    a.priority,
    headers => jsonb_build_object('queue', queue),
    group_key => queue || ' ' || hashtextextended(
      coalesce(a.group_key, case when a.dedup_mode <> 'ignore' then a.dedup_key end), 0),
    max_attempts => _outbox_attempts(),
    retry_max_delay => least(
      _max_retry_delay(null, null, source),
      greatest(source.retry_delay, '1 minute')))).job_id;
end
$$;

comment on function enqueue_outbox is $comment$
Stores a job for a queue on another server in a local queue, in the caller's transaction.

Returns the id of the job in the outbox. A forwarder claims that job and passes its payload to
`deliver_outbox` on the other server. It acks after that call has committed.

Ungrouped jobs can be reordered, unless they have the same priority and replace or debounce the same
dedup key. The outbox's `max_payload` applies to the payload, headers and options together.

Arguments:
  outbox: The name of the local queue, which must have the policy `standard`.
  queue: The name of the queue on the other server.
  payload: As in `enqueue`.
  headers: As in `enqueue`.
  options: A JSON object with the options of `enqueue` and its other arguments, except `parent_id`,
    `depends_on` and `on_dead`. A `delay` counts from this call. Dedup windows, and the `expires_in`
    of a job that is due, count from the delivery.

Errors: JQ001 (no such outbox), JQ004 (the outbox has a policy), JQ005, JQ007, 22023.

Example:
  select pgq_sql.create_queue('outbox');
  select pgq_sql.enqueue_outbox(
    outbox => 'outbox', queue => 'invoices', payload => '{"order": 7}',
    options => '{"priority": 5, "delay": "1 hour"}');
$comment$;
