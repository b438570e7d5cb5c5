-- subscribe: subscribes a queue to the topics that match a pattern.
--
-- Locks:  as _lock_queue_table; the queue's row, so that a transaction with an old snapshot cannot
--         subscribe a dropped queue.
-- Raises: JQ001 no such queue; 22023 for nulls or an invalid pattern; 40001 above READ COMMITTED if
--         the queue or its subscriptions changed after the snapshot.
create or replace function subscribe(pattern text, queue text)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target queue;
begin
  perform _check_caller('subscribe');
  perform _check_pattern(pattern);
  perform _lock_queue_table();
  target := _find_queue(queue);
  perform from queue q where q.version = target.version for share;
  insert into subscription (queue_id, pattern, created_at)
  values (target.id, subscribe.pattern, _now())
  on conflict do nothing;
  return found;
end
$$;

comment on function subscribe is $comment$
Subscribes a queue to the topics that match a pattern.

Returns false if the subscription already exists.

Arguments:
  pattern: Up to 255 bytes of words separated by dots. `*` matches exactly one word, and `#` matches
    zero or more.
  queue: The name of the queue.

Errors: JQ001, 22023; 40001 above READ COMMITTED if a concurrent transaction changed the queue.

Example:
  select pgq_sql.subscribe(pattern => 'orders.*.paid', queue => 'emails');
  -- t
$comment$;
