-- _evaluate_deps: finds out whether jobs have to wait for others. Those are put aside, or given up if they
-- have lost one; the rest may run. Answers how many.
--
-- Locks:  their rows, skipping those that others hold; as _park_dependents and _apply_on_dead.
-- Raises: nothing.
-- Notes:  Once its row is locked a job can get no more children. That it may run is written down in
--         children, so that it is judged once, and claims can tell how many it had. Without a group
--         it is then as any other job.
create or replace function _evaluate_deps(ids bigint[])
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
  free bigint;
  locked constant bigint[] := array(
    select j.id from job j where j.id = any (ids) order by j.id for update skip locked);
begin
  perform _park_dependents(locked);
  perform _apply_on_dead(locked);
  update job j
  set turn = case when j.group_key is not null then j.turn end,
    children = (select count(*) from link l where l.job_id = j.id and l.child)
  where j.id = any (locked)
    and not _is_parked(j.turn)
    and j.run_at < 'infinity'
    and j.lease_until is null
    and not _has_unmet_deps(j.id, j.on_dead);
  get diagnostics free = row_count;
  return free;
end
$$;

comment on function _evaluate_deps is 'Lets jobs run that need not wait for others. Private.';
