-- resume_queue: resumes a paused queue.
--
-- Locks:  as _lock_queue_table.
-- Raises: JQ001 no such queue; 22023 for null.
create or replace function resume_queue(queue text)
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
declare
  target queue;
begin
  perform _check_caller('resume_queue');
  perform _lock_queue_table();
  target := _find_queue(queue);
  update queue q set paused = false where q.version = target.version and q.paused;
  delete from queue_pause p where p.queue_id = target.id;
  if not target.paused then
    return false;
  end if;
  perform _notify_if_idle(target.id);
  return true;
end
$$;

comment on function resume_queue is $comment$
Resumes a paused queue and notifies idle consumers.

Returns false if the queue was not paused.

Arguments:
  queue: The name of the queue.

Errors: JQ001, 22023.

Example:
  select pgq_sql.pause_queue('emails');
  select pgq_sql.resume_queue('emails');
  -- t
$comment$;
