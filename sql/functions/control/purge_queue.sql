-- purge_queue: removes every job of a queue that does not run.
--
-- Locks:  as _remove_jobs; those that a claim is just taking are waited for and then left alone.
-- Raises: JQ001 no such queue; 22023 for null.
-- Notes:  Nothing of them is kept, neither as history nor as dead jobs. For those that wait for
--         them they are cancelled.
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

comment on function purge_queue is
  'Removes every job of the queue that does not run: ready (also if its lease ran '
  'out), scheduled, suspended. Nothing of them is kept. Answers how many. Errors: JQ001, 22023.';
