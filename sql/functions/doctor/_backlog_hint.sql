-- _backlog_hint: returns doctor's advice for a backlog, which differs for a dead-letter queue.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  The planner inlines this function, so the caller's settings apply.
create or replace function _backlog_hint(queue_id bigint, usual text)
returns setof text
language sql
stable
as $$
  select case
    when exists (select from queue q where q.dead_letter_queue_id = queue_id and q.current)
    then 'This is a dead-letter queue. Fix the cause of the failures, then call redrive_queue or '
      'purge_queue.'
    else usual end
$$;
