-- poll_queues_expecting_commits: like poll_queues, but an open producer also makes a queue due.
--
-- Locks:  as _no_open_producer.
-- Raises: as _poll_queues.
create or replace function poll_queues_expecting_commits(queues text[])
returns table (ordinal bigint, queue text, due_in interval)
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  if _is_open_to_public() then
    perform _check_caller('poll_queues_expecting_commits');
  end if;
  return query select * from _poll_queues(queues, expects_commits => true);
end
$$;

comment on function poll_queues_expecting_commits is $comment$
Returns the rows of `poll_queues`, with a shorter wait for queues that have an open producer.

While another transaction that has enqueued to a queue is open, the queue's `due_in` is at most 0.5
seconds, unless the queue is paused. The commit of that transaction may send no notification, so
poll again after that time. The option `expect_commits` of `settle_and_claim` has the same effect.

Arguments:
  queues: As in `poll_queues`.

Errors: 22023.

Example:
  select * from pgq_sql.poll_queues_expecting_commits(queues => array['email*', 'reports']);
  -- 1 | emails | 00:00:00
$comment$;
