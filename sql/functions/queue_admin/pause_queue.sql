-- pause_queue: stops claims from a queue until resume_queue.
--
-- Locks:  as _lock_queue_table.
-- Raises: JQ001 no such queue; 22023 for null.
create or replace function pause_queue(queue text)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  perform _check_caller('pause_queue');
  return pause_queue_until(queue);
end
$$;

comment on function pause_queue is $comment$
Pauses a queue, so that claims return no jobs until `resume_queue`.

Running jobs and `enqueue` are not affected. Returns false if the queue was already paused
without an end. For a pause that ends by itself, call `pause_queue_until`.

Arguments:
  queue: The name of the queue.

Errors: JQ001, 22023.

Example:
  select pgq_sql.pause_queue('emails');
  -- t
$comment$;
