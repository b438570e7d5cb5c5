-- list_workers: returns all workers, or those that serve a queue.
--
-- Raises: JQ001 no such queue.
create or replace function list_workers(queue text default null)
returns setof workers
language plpgsql
stable
security definer
set search_path from current
set jit = off
as $$
begin
  if queue is not null then
    perform _find_queue(queue);
  end if;
  return query
  select * from workers w
  where queue is null or _serves_queue(w.queues, queue)
  order by w.worker, w.first_seen_at;
end
$$;

comment on function list_workers is $comment$
Returns the rows of the view `workers`, ordered by label.

Arguments:
  queue: Selects the workers that name this queue or have a pattern that matches it. Null selects
    all workers.

Errors: JQ001.

Example:
  select pgq_sql.report_worker(worker => 'worker-1', queues => array['email*']);
  select worker, state from pgq_sql.list_workers(queue => 'emails');
  -- worker-1 | live
$comment$;
