-- purge_history: deletes the done and cancelled jobs of a queue.
--
-- Locks:  the history rows; as _delete_side_rows and _record_discarded_jobs.
-- Raises: JQ001 if no queue has had the name; 22023 for a null queue or a negative n.
create or replace function purge_history(queue text, n integer default null)
returns bigint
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
  clock constant timestamptz := _now();
  batch_size constant integer := 10000;
  queue_ids bigint[];
  ids bigint[];
  deleted bigint := 0::bigint;
begin
  perform _check_caller('purge_history');
  if n < 0 then
    raise exception 'n is % but must be at least 0', n using errcode = '22023';
  end if;
  -- History outlasts its queue, so dropped queues count too. Each branch has its own index.
  queue_ids := array(
    select q.id from queue q where q.name = purge_history.queue collate "C" and q.current
    union
    select q.id from queue q where q.name = purge_history.queue collate "C" and not q.current);
  if queue_ids = '{}' then
    perform _find_queue(queue); -- Raises the error.
  end if;

  -- One query selects all batches. A query for each would pass the rows of the earlier ones.
  for ids in
    select array_agg(h.id)
    from (
      select d.id, row_number() over () / batch_size as batch
      from done_job d
      where d.queue_id = any (queue_ids)
        and (d.restore_data ? 'cause' and d.keep_until > clock) is not true
      limit n
    ) h
    group by h.batch
  loop
    -- A job that was restored in the meantime needs its side rows.
    with removed as (delete from done_job d where d.id = any (ids) returning d.id)
    select array(select r.id from removed r) into ids;
    perform _delete_side_rows(ids);
    perform _record_discarded_jobs(ids);
    deleted := deleted + cardinality(ids);
  end loop;
  return deleted;
end
$$;

comment on function purge_history is $comment$
Permanently deletes the done and cancelled jobs of a queue, with their results and errors.

Returns the number deleted. Their external ids become free. Jobs that `on_dead` has cancelled stay,
because they can return with the job that failed; `discard_done` deletes one of them.

Arguments:
  queue: The name of the queue. Dropped queues of that name are included.
  n: The most jobs to delete, at least 0. Null means all. To avoid a long transaction, commit and
    repeat the call until it returns less than `n`.

Errors: JQ001, 22023.

Example:
  select pgq_sql.purge_history('emails');
  -- 1
$comment$;
