-- deliver_outbox: enqueues the messages of enqueue_outbox that the queue has not yet received.
--
-- Locks:  the receipts by key; then as _reserve_outbox_keys; then as enqueue, in input order.
-- Raises: 22023 for a payload that is not a message; as enqueue.
-- Notes:  A receipt is a row of dedup with a window and no job. It is therefore swept and exported
--         like any key, and does not depend on the job's own key, external id or retention.
create or replace function deliver_outbox(
  queue text,
  payloads jsonb[],
  dedup_for interval default null
)
returns bigint
language plpgsql
volatile
security definer
set search_path from current
as $$
#variable_conflict use_variable
declare
  target constant queue := _find_queue(queue);
  kept_until timestamptz;
  messages jsonb[];
  message jsonb;
begin
  if _is_open_to_public() then
    perform _check_caller('deliver_outbox');
  end if;
  perform _check_duration('dedup_for', dedup_for);
  if dedup_for = '0' then
    raise exception 'dedup_for must be positive' using errcode = '22023';
  elsif payloads is null or exists (
    select from unnest(payloads) m
    where (length(m ->> 'id') = 36 and m ?& '{payload,headers,options}') is not true)
  then
    raise exception 'payloads must come from jobs of enqueue_outbox' using errcode = '22023';
  end if;
  kept_until := _now() + _fixed_interval(coalesce(dedup_for, '1 day'));
  with given as (
    select distinct on (1) ('pgq.outbox:' || (u.body ->> 'id')) collate "C" as key, u.place
    from unnest(payloads) with ordinality u (body, place)
    order by 1, 2
  ), received as (
    insert into dedup as d (queue_id, key, job_id, until, sweep_at)
    select target.id, g.key, _no_job(), kept_until,
      date_trunc('minute', kept_until) + interval '2 min'
    from given g
    order by g.key
    on conflict do nothing
    returning d.key
  )
  select coalesce(array_agg(u.body order by u.place), '{}') into messages
  from unnest(payloads) with ordinality u (body, place)
  where u.place = any (array(select g.place from given g join received r on r.key = g.key));
  perform _reserve_outbox_keys(target, messages);
  foreach message in array messages loop
    perform _enqueue_request(queue, _outbox_request(
      message -> 'payload', nullif(message -> 'headers', 'null'), message -> 'options'));
  end loop;
  return cardinality(messages)::bigint;
end
$$;

comment on function deliver_outbox is $comment$
Enqueues jobs from an outbox atomically.

The queue keeps a receipt for each payload, and skips a payload that already has one. Returns the
number of payloads that were not skipped. A receipt is a dedup key that begins with `pgq.outbox:`,
and does not affect the job's own keys.

Arguments:
  queue: The name of the queue that receives the jobs.
  payloads: The payloads of outbox jobs whose header `queue` names this queue.
  dedup_for: The minimum time for which the receipts are kept. It must be positive. Null means
    1 day.

Errors: as `enqueue`.

Example:
  select pgq_sql.create_queue('outbox');
  select pgq_sql.enqueue_outbox(outbox => 'outbox', queue => 'emails');
  select pgq_sql.deliver_outbox(queue => 'emails', payloads => array_agg(payload))
  from pgq_sql.claim('outbox', 'forwarder', n => 100);
  -- 1
$comment$;
