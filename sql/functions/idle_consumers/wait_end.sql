-- wait_end: undoes one wait_begin of this session.
--
-- Locks:  releases the queue's idle lock once.
-- Raises: JQ001 if the queue does not exist; JQ004 without a wait_begin; 22023 for a null queue.
create or replace function wait_end(queue text)
returns void
language plpgsql
volatile
security definer
set search_path from current
set client_min_messages = error
as $$
declare
  target constant queue := _find_queue(queue);
begin
  if _is_open_to_public() then
    perform _check_caller('wait_end');
  end if;
  if not pg_advisory_unlock_shared(_idle_lock_key(target.id)) then
    raise exception 'this session is not waiting on the queue'
      using errcode = 'JQ004',
        detail = format('queue "%s"', queue),
        hint = 'Call wait_begin first, once for each wait_end, in the same session.';
  end if;
end
$$;

comment on function wait_end is $comment$
Undoes one `wait_begin` of this session, so that producers can stop sending notifications.

Arguments:
  queue: The name of the queue.

Errors: JQ001, JQ004 (the session is not waiting on the queue), 22023.

Example:
  select pgq_sql.wait_begin(queue => 'emails');
  select pgq_sql.wait_end(queue => 'emails');
$comment$;
