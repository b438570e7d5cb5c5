-- _find_queue: returns the current version of the named queue.
--
-- Raises: 22023 if the name is null; JQ001 if the queue does not exist.
-- Notes:  The collation is explicit because an argument carries that of the caller's column.
--         enqueue and claim read the queue in their own statements and call this for the error.
--         `paused` is false if the pause has reached its end.
create or replace function _find_queue(queue text)
returns queue
language plpgsql
stable
set search_path from current
as $$
declare
  found_queue queue;
begin
  select * into found_queue from queue q where q.name = _find_queue.queue collate "C" and q.current;
  if not found_queue.paused then
    return found_queue;
  elsif found then
    found_queue.paused := _is_paused(found_queue.id, true);
    return found_queue;
  end if;
  if queue is null then
    raise exception 'queue must not be null' using errcode = '22023';
  end if;
  raise exception 'no such queue'
    using errcode = 'JQ001', table = left(queue, 200),
      detail = format('queue "%s"', left(queue, 200)),
      hint = 'Create it with create_queue.';
end
$$;
