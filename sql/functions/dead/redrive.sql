-- redrive: returns dead jobs to their queues with the same ids and no attempts used.
--
-- Locks:  for dead_ids, as _lock_dead_members and _lock_dead_jobs; for a queue, as
--         _lock_oldest_dead_jobs and _lock_dead_trees; then as _redrive_jobs and
--         _restore_dependents.
-- Raises: as _lock_dead_jobs and _redrive_jobs; 22023 if dry_run is null; the warning 01JQ1.
-- Notes:  Naming any member of a tree redrives all its dead members. When a whole queue is
--         redriven, trees whose parent has ended are skipped.
create or replace function redrive(
  dead_ids bigint[] default null,
  queue text default null,
  n integer default null,
  dry_run boolean default false
)
returns table (ordinal bigint, job_id bigint, outcome text)
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  members bigint[];
  ids bigint[];
  returning_jobs bigint[];
begin
  perform _check_caller('redrive');
  perform _check_bulk_caller() where dead_ids is null;
  perform _check_not_null('dry_run', dry_run);
  perform _check_dead_selection(dead_ids, queue, n);
  if queue is null then
    members := _lock_dead_members(_dead_tree_ids(orphans => true,
      ids => array(select d.id from dead_job d where d.id = any (dead_ids))));
    perform _lock_dead_jobs(dead_ids, queue => null, n => null);
  else
    -- Orphans stay the oldest jobs, so they would use up n in every call.
    ids := _lock_oldest_dead_jobs(queue, n, skipped => _oldest_orphans(queue, n));
    members := _lock_dead_trees(ids);
    -- A caller that redrives in batches takes an empty result for the end.
    if members = '{}' and n > 0 and cardinality(ids) = n then
      raise warning 'no job was redriven, but queue "%" may have later dead jobs', queue
        using errcode = '01JQ1',
          detail = 'the selected jobs belong to trees that are locked or whose parent has ended',
          hint = 'Omit n, or discard the dead jobs that cannot return.';
    end if;
  end if;
  members := _without_obstacles(
    members, array(select d.id from dead_job d where d.id = any (members)));
  ids := dead_ids || array(select unnest(members) except select unnest(dead_ids) order by 1);
  returning_jobs := _member_jobs(ids);
  return query
  with letters as materialized (select * from _redrive_jobs(ids, dry_run))
  select u.ordinal, coalesce(l.job_id, u.id), 'redriven'
  from unnest(ids) with ordinality u (id, ordinal)
  full join letters l on l.letter_id = u.id
  order by u.ordinal;
  perform _restore_dependents(returning_jobs) where not dry_run;
end
$$;

comment on function redrive is $comment$
Returns dead jobs to their queues.

Pass exactly one of `dead_ids` and `queue`. Each job keeps its id, restarts its attempts, increments
`redrives` and loses its dedup key. The other dead members of its tree are redriven with it, also
from dead-letter queues. A job that died with its parent before its run time keeps that time.
The call is atomic.

The jobs that `on_dead` has cancelled because of these deaths are restored, also indirectly, and
wait again. The call restores about 1,000, and maintenance restores the others. They have no rows in
the result. The call warns of those that cannot return, for example because their dedup key is held.
Of two that have one dedup key, the one with the higher id gets it, also in a later call. The other
stays cancelled or is cancelled again. If it is running, maintenance waits for the attempt to end.

A redrive of `queue` skips the jobs whose parent has ended or is superseded, and the trees that
another transaction has locked. The first 10,000 jobs of the first kind do not count towards `n`. If
the call selects `n` jobs and skips all of them, it warns that later jobs may be left.

Returns one row per job: `ordinal` (from 1), `job_id` and the outcome `redriven`.

A role with `control` but not `admin` must pass `dead_ids`.

Arguments:
  dead_ids: The jobs to redrive. Each must be dead.
  queue: The queue whose dead jobs to redrive, oldest first.
  n: How many dead jobs of `queue` to select, at least 0. Null means all. Not allowed with
    `dead_ids`.
  dry_run: Whether to return the rows without changing anything.

Errors: JQ001, JQ003, 22023.

Example:
  select job_id, outcome from pgq_sql.redrive(queue => 'emails', n => 100);
  -- 3 | redriven
$comment$;
