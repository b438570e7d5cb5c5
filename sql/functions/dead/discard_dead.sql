-- discard_dead: deletes dead jobs and unblocks their groups.
--
-- Locks:  as _lock_dead_jobs, _unpark_group_jobs, _delete_side_rows and _review_dependents.
-- Raises: as _lock_dead_jobs.
create or replace function discard_dead(
  dead_ids bigint[] default null,
  queue text default null,
  n integer default null
)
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
  ids constant bigint[] := _lock_dead_jobs(dead_ids, queue, n);
  items loose_end[];
begin
  perform _check_caller('discard_dead');
  perform _check_bulk_caller() where dead_ids is null;
  with removed as (
    delete from dead_job d where d.id = any (ids) returning d.queue_id, d.group_key, d.blocks
  )
  select array_agg(_slot_item(r.queue_id, r.group_key))
  into items
  from removed r
  where r.blocks;
  perform _unpark_group_jobs(items);
  perform _delete_side_rows(ids);
  perform _record_discarded_jobs(ids);
  perform _review_dependents(ids);
  return cardinality(ids)::bigint;
end
$$;

comment on function discard_dead is $comment$
Permanently deletes dead jobs.

Pass exactly one of `dead_ids` and `queue`. The call is atomic. Returns the number deleted.

The jobs that `on_dead` has cancelled because of them are deleted too, unless another dead job or
their `keep_done` keeps them.

A role with `control` but not `admin` must pass `dead_ids`.

Arguments:
  dead_ids: The jobs to delete. Each must be dead.
  queue: The queue whose dead jobs to delete, oldest first.
  n: The maximum number of jobs of `queue`, at least 0. Null means all. Not allowed with `dead_ids`.

Errors: JQ001, JQ003, 22023.

Example:
  select pgq_sql.discard_dead(dead_ids => array[3]);
  -- 1
$comment$;
