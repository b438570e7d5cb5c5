-- _notify_queue_change: tells workers that a queue was created or dropped. The payload is empty for
-- a new queue, and the channel of a dropped one.
--
-- Notes:  A queue that is created again has another channel and idle lock. A notification only
--         makes a worker call wait_begin again, so all installations can share the channel.
create or replace function _notify_queue_change(changed queue, dropped boolean)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  if changed.notify then
    perform pg_notify('pgq_queues', case when dropped then _channel(changed.id) else '' end);
  end if;
end
$$;
