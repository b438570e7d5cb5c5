-- subscribe: lets a queue have a job for everything that is published under matching topics.
--
-- Locks:  as _lock_queue_table; the queue's row, so that an old snapshot cannot subscribe a queue that
--         is gone.
-- Raises: JQ001 no such queue; 22023 for nulls and a bad pattern; 40001 above READ COMMITTED if
--         another transaction has just changed the queue or its subscriptions.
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

comment on function subscribe is
  'Lets a queue have a job for everything that is published under a topic that matches the '
  'pattern. Words as in a topic, with dots between; * stands for exactly one word, # for any '
  'number of them, none included. Answers false if the queue had this pattern already. Errors: '
  'JQ001, 22023; 40001 above READ COMMITTED if another transaction has just changed the queue.';
