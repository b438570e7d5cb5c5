-- _evaluate_dependencies: evaluates the prerequisites of jobs of one queue and returns how many
-- may run. The others are parked, or cancelled or held according to on_dead.
--
-- Locks:  the job rows (SKIP LOCKED); as _park_dependents and _apply_on_dead.
-- Notes:  It evaluates the first jobs, as far as write_limit allows.
--         A locked job cannot gain children. Storing their number in job.children marks the job as
--         evaluated. If it has no group, turn becomes null and the plain claim can take it.
--         A job in a wait may run before its children have ended. Their number is then stored as 0,
--         so that the handler does not take them for finished; see _requeue_parents.
create or replace function _evaluate_dependencies(ids bigint[], write_limit bigint)
returns bigint
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_hashjoin = off
set enable_mergejoin = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  free bigint;
  early bigint;
  dependent record;
  allowed constant bigint[] := ids[1:least(_writes_until(write_limit), cardinality(ids))::integer];
  locked constant bigint[] := array(
    select j.id from job j where j.id = any (allowed) order by j.id for update skip locked);
  queue_id constant bigint := (select _queue_of(j.lane_id) from job j where j.id = locked[1]);
begin
  perform _park_dependents(locked);
  -- A cancelled job can have many dependents of its own, so the limit is tested after each.
  for dependent in select j.id, j.on_dead from job j where j.id = any (locked) order by j.id loop
    continue when _failed_dependency(dependent.id, dependent.on_dead) is null;
    perform _apply_on_dead(array[dependent.id]);
    exit when _writes_until(write_limit) = 0;
  end loop;
  update job j
  set turn = case when j.group_key is not null then j.turn end,
    children = (select count(*) from link l where l.job_id = j.id and l.child),
    on_dead = nullif(j.on_dead, 'declared')
  where j.id = any (locked)
    and not _is_parked(j.turn)
    and j.run_at < 'infinity'
    and j.lease_until is null
    and not _has_unmet_deps(j.id, j.on_dead);
  get diagnostics free = row_count;
  update job j
  set turn = case when j.group_key is not null then j.turn end, children = 0
  where j.id = any (locked)
    and j.run_at <= clock
    and j.lease_until is null
    and case when _needs_evaluation(j.linked, j.children) and _is_in_wait(j.id) then (
      select bool_and(l.child)
      from link l
      cross join lateral (select from job x where x.id = l.on_id offset 0) x
      where l.job_id = j.id and l.outcome is null) end;
  get diagnostics early = row_count;
  -- A job whose prerequisites are all locked remains unevaluated.
  perform _record_progress(queue_id)
  where cardinality(locked) > (
    select count(*) from job j
    where j.id = any (locked)
      and j.run_at <> 'infinity'
      and _needs_evaluation(j.linked, j.children));
  return free + early;
end
$$;
