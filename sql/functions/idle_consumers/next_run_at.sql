-- next_run_at: returns when a queue's next unclaimed job or schedule tick is due.
--
-- Raises: JQ001 if the queue does not exist; 22023 if it is null.
-- Notes:  An idle consumer can sleep until then, but must still poll for expired leases.
create or replace function next_run_at(queue text)
returns timestamptz
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  target constant queue := _find_queue(queue);
  clock constant timestamptz := _now();
begin
  if target.paused then
    return nullif(_pause_end(target.id), 'infinity');
  end if;
  return (select * from _first_due_at(target, clock));
end
$$;

comment on function next_run_at is $comment$
Returns when a queue's next unclaimed job or schedule tick is due.

The time is in the past if a job is ready. It is null if nothing is pending. For a paused queue, it
is the end of the pause, or null if that has none.

A job that waits for a signal without a deadline does not count, nor do jobs of its priority that
are scheduled more than 100 years after its wait began.

Arguments:
  queue: The name of the queue.

Errors: JQ001, 22023.

Example:
  select pgq_sql.next_run_at(queue => 'emails');
$comment$;
