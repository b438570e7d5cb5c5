-- _backlog_hint: returns doctor's advice for a backlog, which differs for a dead-letter queue.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _backlog_hint(queue_id bigint, usual text)
returns text
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  if exists (select from queue q where q.dead_letter_queue_id = queue_id and q.current) then
    return 'This is a dead-letter queue. Fix the cause of the failures, then call redrive_queue or '
      'purge_queue.';
  end if;
  return usual;
end
$$;
