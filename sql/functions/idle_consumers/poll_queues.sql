-- poll_queues: finds the queues that match names or patterns, and when each next needs a claim.
--
-- Raises: as _poll_queues.
create or replace function poll_queues(queues text[])
returns table (ordinal bigint, queue text, due_in interval)
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  if _is_open_to_public() then
    perform _check_caller('poll_queues');
  end if;
  return query select * from _poll_queues(queues, expects_commits => false);
end
$$;

comment on function poll_queues is $comment$
Returns the queues that match names or patterns, and when each next needs a claim.

This is much cheaper than a claim from each queue. `ordinal` is the position in `queues` of the name
or pattern that the queue matches. An element that matches no queue has no row.

`due_in` is how long a consumer can wait before it claims from the queue, unless a job is added:

* Zero means that the queue has ready or running jobs, or needs maintenance.
* Null means that the consumer can wait indefinitely.

The jobs of other open transactions do not count. `poll_queues_expecting_commits` allows for them.

Arguments:
  queues: Queue names, and patterns in which `*` stands for any characters. A pattern does not
    match the dead-letter queue of another queue that it matches.

Errors: 22023.

Example:
  select * from pgq_sql.poll_queues(queues => array['email*', 'reports']);
  -- 1 | emails | 00:00:00
$comment$;
