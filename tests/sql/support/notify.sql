-- Makes every queue appear to have an idle consumer, until the test rolls back. pg_temp.notified()
-- returns the queues that were notified since its last call.
--
-- Notifications are delivered at commit, and tests never commit. Calls of _channel are recorded
-- instead: in these tests, it is called only to send a notification.
create or replace function pgq_sql._no_idle_consumer(queue_id bigint)
returns boolean
language sql
volatile
return false;

create or replace function pgq_sql._channel(queue_id bigint)
returns text
language plpgsql
volatile
set search_path = pgq_sql, pg_temp
as $$
begin
  perform set_config('test.notified', concat_ws(' ', nullif(current_setting('test.notified', true), ''), (
    select q.name from queue q where q.id = _channel.queue_id and q.current)), true);
  return 'pgq_test';
end
$$;

create function pg_temp.notified()
returns text
language plpgsql
volatile
as $$
declare
  notified constant text := coalesce(current_setting('test.notified', true), '');
begin
  perform set_config('test.notified', '', true);
  return notified;
end
$$;
