-- unsubscribe: takes a pattern back from a queue.
--
-- Locks:  as _lock_queue_table.
-- Raises: JQ001 no such queue; 22023 for nulls and a bad pattern.
-- Notes:  Jobs that the queue has already stay.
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

comment on function unsubscribe is
  'Takes a pattern back from a queue, word for word as it was given to subscribe; jobs that are '
  'there stay. Answers false if the queue had it not. Errors: JQ001, 22023.';
