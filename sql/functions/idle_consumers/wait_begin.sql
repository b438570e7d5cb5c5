-- wait_begin: registers the session as an idle consumer, so that producers notify it.
--
-- Locks:  the queue's idle lock in shared mode, until wait_end or the end of the session.
-- Raises: JQ001 if the queue does not exist; 22023 if it is null.
-- Notes:  Call wait_begin, LISTEN (once per session), claim again, sleep, and call wait_end. Always
--         poll as well: a producer that tested the lock before wait_begin can commit after that
--         claim without notifying.
--         A rollback undoes LISTEN but not the lock, so run both outside a transaction block. Do
--         not use a pooler in transaction mode, where the lock stays with the server session.
create or replace function wait_begin(queue text)
returns text
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target constant queue := _find_queue(queue);
begin
  if _is_open_to_public() then
    perform _check_caller('wait_begin');
  end if;
  perform pg_advisory_lock_shared(_idle_lock_key(target.id));
  return _channel(target.id);
end
$$;

comment on function wait_begin is $comment$
Registers the session as an idle consumer, so that producers of a queue send notifications.

Returns the channel to `LISTEN` on, which must be quoted as an identifier. Claim once more before
you sleep, and keep polling, because a notification can be missed. Pair each call with one
`wait_end`. A rollback does not undo the registration. Follow `wait_advice`, or the notifications
can slow the commits of producers.

The session's own enqueue does not notify it; that of another session does. A job that is due in
more than a minute sends no notification. The payload is empty if the job is probably ready, `later`
if it is delayed or may wait for others, and `blocked` if its queue is paused or a claim has found
its group busy. The payload is only a hint, so claim after each notification.

Dropping the queue ends the registration, and `wait_end` then raises an error. If the queue is
created again, call `wait_begin` again and listen on the new channel.

Arguments:
  queue: The name of the queue.

Errors: JQ001, 22023.

Example:
  select format('listen %I', pgq_sql.wait_begin(queue => 'emails'));
  select pgq_sql.wait_end(queue => 'emails');
$comment$;
