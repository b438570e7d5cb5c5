-- purge_queue: deletes all jobs of a queue that are not running.
--
-- Locks:  as _remove_jobs. Waits for a concurrent claim and then skips its jobs.
-- Raises: JQ001 no such queue; 22023 for null.
-- Notes:  Parents and dependents see the deleted jobs as cancelled.
create or replace function purge_queue(queue text)
returns bigint
language plpgsql
volatile
security definer
set search_path from current
as $$
begin
  perform _check_caller('purge_queue');
  return _remove_jobs((_find_queue(queue)).id, running => false);
end
$$;

comment on function purge_queue is $comment$
Deletes all live jobs of a queue that are not running.

This includes jobs with an expired lease. The jobs are not kept as done or dead jobs. Returns the
number deleted.

Arguments:
  queue: The name of the queue.

Errors: JQ001, 22023.

Example:
  select pgq_sql.purge_queue('emails');
  -- 1
$comment$;
