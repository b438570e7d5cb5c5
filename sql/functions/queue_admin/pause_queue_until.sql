-- pause_queue_until: stops claims from a queue, until a time or until resume_queue.
--
-- Locks:  as _lock_queue_table.
-- Raises: JQ001 no such queue; 22023 for invalid arguments.
-- Notes:  The pause survives restarts. A claim statement that began earlier may still return jobs.
--         It never shortens a pause, so idle consumers need no notification.
create or replace function pause_queue_until(
  queue text,
  until timestamptz default null,
  duration interval default null
)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  target queue;
begin
  perform _check_caller('pause_queue_until');
  perform _lock_queue_table();
  target := _find_queue(queue);
  until := _checked_pause_end(until, duration, _now());
  if until <= greatest(_now(), case when target.paused then _pause_end(target.id) end) then
    return false;
  end if;
  update queue q set paused = true where q.version = target.version;
  delete from queue_pause p where p.queue_id = target.id;
  insert into queue_pause select target.id, until where until < 'infinity';
  return true;
end
$$;

comment on function pause_queue_until is $comment$
Pauses a queue until a time or for a duration.

Pass at most one of `until` and `duration`. Without either, the call equals `pause_queue`. It never
shortens an existing pause. `resume_queue` ends the pause early, and `next_run_at` returns its end.
After the end, the view `queues` shows the queue as paused until the next sweep.

Returns false if the queue was already paused for at least as long, or if `until` has passed.

Arguments:
  queue: The name of the queue.
  until: When the pause ends: at most 9007199254740 ms from now, or `infinity`.
  duration: How long the pause lasts, 0 to 9007199254740 ms.

Errors: JQ001, 22023.

Example:
  select pgq_sql.pause_queue_until('emails', duration => '30 min');
  -- t
$comment$;
