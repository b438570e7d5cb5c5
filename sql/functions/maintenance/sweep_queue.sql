-- sweep_queue: runs bounded maintenance on one queue.
--
-- Locks:  the affected rows (SKIP LOCKED).
-- Raises: as sweep; JQ001 no such queue.
create or replace function sweep_queue(queue text, n integer default 1000)
returns table (task text, count bigint)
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
  target_id constant bigint := (_find_queue(queue)).id;
  parking_is_left boolean;
  expired bigint;
  swept record;
  fired record;
begin
  if _is_open_to_public() then
    perform _check_caller('sweep_queue');
  end if;
  perform _begin_sweep('sweep_queue', n);
  parking_is_left := _park_backlogs(array[target_id], n) is not null;
  swept := _sweep_whole_queue(target_id, n);
  expired := _expire_in_queue(target_id, n, whole => true);
  fired := _fire_due_schedules(n, target_id);
  return query values
    ('recovered', swept.recovered), ('exhausted', swept.exhausted), ('late', swept.late),
    ('expired', expired), ('purged', swept.purged), ('stranded', swept.stranded),
    ('fired', fired.enqueued);
  return query
  select 'unfinished', n::bigint
  where n > 0 and (parking_is_left or _budget_is_spent() or fired.unfinished);
end
$$;

comment on function sweep_queue is $comment$
Runs maintenance on one queue.

Returns the tasks of `sweep`, without `dropped` and `history`. All queues share the history tables,
so only `sweep` removes history.

Arguments:
  queue: The name of the queue.
  n: The limit on the work of each task, as in `sweep`.

Errors: JQ001, 22023; 25001 above READ COMMITTED.

Example:
  select * from pgq_sql.sweep_queue(queue => 'emails');
$comment$;
