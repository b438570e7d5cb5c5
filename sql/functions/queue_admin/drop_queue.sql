-- drop_queue: drops a queue. Without force, it refuses if any work would be lost.
--
-- Locks:  as _lock_queue_table and _drop_queue.
-- Raises: JQ001 no such queue; as _drop_queue and _check_stranded_work; 22023 for nulls; 25001
--         above READ COMMITTED.
create or replace function drop_queue(queue text, force boolean default false)
returns bigint
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  target queue;
  dropped bigint;
begin
  perform _check_caller('drop_queue');
  perform _check_not_null('force', force);
  perform _lock_queue_table(linking => true);
  target := _find_queue(queue);
  dropped := _drop_queue(target, force);
  -- This follows the test for live jobs, so that it sees a job that has died in the meantime.
  perform _check_stranded_work(target) where not force;
  return dropped;
end
$$;

comment on function drop_queue is $comment$
Drops a queue and its subscriptions.

Returns the number of live jobs deleted. Dead and done jobs remain until their retention ends, and
the dead jobs can never be redriven. Its dead letters can be replayed into a new queue of the same
name. A queue cannot be dropped while it is the `dead_letter_queue` of another.

Arguments:
  queue: The name of the queue.
  force: Whether to delete the live jobs, including running ones. If false, the queue must have no
    live or dead jobs, and none that a redrive would restore. No `on_failure` of a schedule or an
    unfinished job may name it.

Errors: JQ001, JQ004, 22023; 25001 above READ COMMITTED.

Example:
  select pgq_sql.drop_queue('emails', force => true);
  -- 2
$comment$;
