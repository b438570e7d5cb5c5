-- redrive: returns dead jobs to their queues with the same ids and no attempts used.
--
-- Locks:  as _lock_dead_jobs, _register_producer, _reset_side_rows and _restore_links.
-- Raises: as _lock_dead_jobs; 22023 if dry_run is null; JQ001 if a job's queue was dropped; JQ003
--         if a job's parent has ended.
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
  wanted constant bigint[] := _dead_tree_ids(dead_ids, orphans => true);
  ids bigint[];
  orphan_id bigint;
  lane bigint;
  ordered boolean;
  linked boolean;
  stamp timestamptz := _now();
begin
  perform _check_caller('redrive');
  if dry_run is null then
    raise exception 'dry_run must not be null' using errcode = '22023';
  end if;
  ids := _lock_dead_jobs(wanted, queue, n);
  if queue is not null then
    ids := _lock_dead_trees(ids);
  end if;
  select x.id into orphan_id
  from (select d.id, d.queue_id from dead_job d where d.id = any (ids) offset 0) x
  where not exists (select from queue q where q.id = x.queue_id and q.current offset 0)
  order by x.id
  limit 1;
  if found then
    raise exception 'cannot redrive a job whose queue was dropped'
      using errcode = 'JQ001',
        detail = format('job %s', orphan_id),
        hint = 'Discard it, or enqueue its payload into another queue.';
  end if;

  if not dry_run then
    for lane, ordered, linked in
      select _lane_id(d.queue_id, d.priority), bool_or(d.group_key is not null),
        coalesce(bool_or(d.linked), false)
      from dead_job d where d.id = any (ids) group by 1 order by 1
    loop
      stamp := _register_producer(lane);
      perform _add_lane(lane, ordered, linked);
    end loop;
    with removed as (
      delete from dead_job d where d.id = any (ids)
      returning _job_of_dead(d) as dead, d.queue_id, d.settings, d.group_key, d.blocks
    ), unblocked as (
      insert into passed_over (queue_id, group_key)
      select distinct r.queue_id, r.group_key from removed r where r.blocks
    )
    insert into job overriding system value
    select j.*
    from removed r
    cross join _reenter_job(r.dead, 'redrive', stamp,
      (select q.expires_in from queue q where q.version = r.settings)) j;
    perform _reset_side_rows(ids, options => false);
    if exists (select from job j where j.id = any (ids) and num_nonnulls(j.linked, j.parent_id) > 0)
    then
      perform _restore_links(ids);
    end if;
    perform _notify_job_queues(ids);
  end if;
  return query
  select u.ordinal, u.id, 'redriven'
  from unnest(coalesce(wanted, ids)) with ordinality u(id, ordinal);
end
$$;

comment on function redrive is $comment$
Returns dead jobs to their queues.

Pass exactly one of `dead_ids` and `queue`. Each job keeps its id, restarts its attempts, increments
`redrives` and loses its dedup key. The other dead members of its tree are redriven with it. The
call is atomic.

Returns one row per job: `ordinal` (from 1), `job_id` and the outcome `redriven`.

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
