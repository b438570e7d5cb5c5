-- _backlog_advice: returns one row with doctor's advice for a backlog, which is null if more
-- workers can help. `cause` continues the detail if a limit or a pause holds the jobs.
--
-- Notes:  The planner inlines this function, so the caller's settings apply.
create or replace function _backlog_advice(queue_id bigint, clock timestamptz)
returns table (cause text, hint text)
language sql
stable
as $$
  select '; ' || h.detail, case
    when exists (select from queue q where q.dead_letter_queue_id = queue_id and q.current)
    then 'This is a dead-letter queue. Fix the cause of the failures, then call redrive_queue or '
      'purge_queue.'
    else 'More workers do not help, because ' || h.detail || '. ' || h.remedy end
  from queue target
  left join lateral (
    select * from _holding_limits(target, clock) l where l.is_cause limit 1) h on true
  where target.id = queue_id and target.current
$$;
