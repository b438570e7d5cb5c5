-- _change_dead_batch: redrives or discards those of the given jobs that still match a filter.
--
-- Locks:  rows of dead_job in id order; for a redrive, their live parents, so that none ends; as
--         redrive and discard_dead. None in a dry run.
-- Raises: during the call, JQ001 if a queue is dropped, and JQ003 if a parent dies and is removed.
-- Notes:  A tree that redrive would reject gets an outcome instead, so that it cannot keep the
--         caller from reaching later jobs.
create or replace function _change_dead_batch(
  action text,
  filter jsonb,
  ids bigint[],
  dry_run boolean
)
returns table (job_id bigint, outcome text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  selected bigint[] := ids;
  members bigint[];
  dropped bigint[];
begin
  if not dry_run then
    members := case action when 'redrive' then _dead_tree_ids(ids, orphans => true) else ids end;
    members := array(select d.id from dead_job d where d.id = any (members) order by 1 for update);
    selected := _still_matching(filter, array(select unnest(ids) intersect select unnest(members)));
  end if;
  if action = 'discard' then
    if not dry_run then
      perform discard_dead(selected);
    end if;
    return query select unnest(selected), 'discarded';
    return;
  end if;

  if not dry_run then
    perform _lock_jobs(
      array(select d.parent_id from dead_job d where d.id = any (members)), descendants => false);
  end if;
  members := _dead_tree_ids(selected, orphans => false);
  return query
  select o.id, 'parent ended' from (select unnest(selected) except select unnest(members)) o (id);
  dropped := _dead_tree_ids(orphans => true, ids => array(
    select x.id
    from (select d.id, d.queue_id from dead_job d where d.id = any (members) offset 0) x
    where not exists (select from queue q where q.id = x.queue_id and q.current offset 0)));
  members := array(select unnest(members) except select unnest(dropped) order by 1);
  if not dry_run then
    members := array(select r.job_id from redrive(members) r);
  end if;
  return query select unnest(members), 'redriven' union all select unnest(dropped), 'queue dropped';
end
$$;
