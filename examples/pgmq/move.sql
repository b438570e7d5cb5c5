-- Moves the pending messages of the pgmq queue `orders`.
-- See docs/howto/from-other-queues.md#move-pending-messages.

select pgq_sql.create_queue('orders');

with moved as (
  delete from pgmq.q_orders returning *, headers ->> 'x-pgmq-group' as group_key
)
select msg_id, (pgq_sql.enqueue(
  'orders',
  coalesce(message, 'null'),
  headers => nullif(headers, 'null'),
  group_key => group_key,
  -- A message must not become due before an earlier one of its group.
  run_at => case when group_key is null then vt
    else max(vt) over (partition by group_key order by msg_id) end,
  options => jsonb_build_object('attempt', read_ct)
)).job_id
from moved
order by msg_id;
