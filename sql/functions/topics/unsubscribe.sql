-- unsubscribe: deletes a subscription.
--
-- Locks:  as _lock_queue_table.
-- Raises: JQ001 no such queue; 22023 for nulls and a bad pattern.
create or replace function unsubscribe(pattern text, queue text)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target queue;
begin
  perform _check_caller('unsubscribe');
  perform _check_pattern(pattern);
  perform _lock_queue_table();
  target := _find_queue(queue);
  delete from subscription s
  where s.queue_id = target.id and s.pattern = unsubscribe.pattern collate "C";
  return found;
end
$$;

comment on function unsubscribe is $comment$
Deletes a subscription.

Existing jobs are not affected. Returns false if there was no such subscription.

Arguments:
  pattern: The pattern, exactly as it was passed to `subscribe`.
  queue: The name of the queue.

Errors: JQ001, 22023.

Example:
  select pgq_sql.subscribe(pattern => 'orders.#', queue => 'emails');
  select pgq_sql.unsubscribe(pattern => 'orders.#', queue => 'emails');
  -- t
$comment$;
