-- _backlog_hint: returns doctor's advice for a backlog, which differs if workers would not help.
--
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
    when _is_paused(target.id, target.paused)
    then 'The queue is paused. If the reason for that has ended, call resume_queue.'
    when coalesce(target.max_running, target.rate_limit) is not null
      and exists (select from _explain_limits(target, _now()))
    then 'The queue has reached its max_running or rate_limit, so more workers do not help. Raise '
      'the limit with alter_queue, or enqueue fewer jobs.'
    else coalesce((
      select format('More workers do not help, because %s. %s', e.detail, case e.reason
        when 'limit paused' then 'If the reason for that has ended, resume it with pause_limit.'
        else 'Raise the limit with set_limit, or enqueue fewer jobs.' end)
      from _explain_named_limits(target.id, null, _now()) e
      limit 1), usual) end
  from queue target
  where target.id = queue_id and target.current
$$;
