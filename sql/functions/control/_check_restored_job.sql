-- _check_restored_job: returns why a job that the caller has just restored does not run by itself,
-- or null. If a deeper descendant cannot return, it first holds the job.
--
-- Locks:  the job's row, which the caller has inserted.
-- Notes:  It reads only the descendants that have returned. A child without an obstacle is left to
--         maintenance, so it is no reason. The job is held on the child that leads to the missing
--         descendant, and so continues when that child ends.
create or replace function _check_restored_job(job_id bigint)
returns text
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_variable
declare
  held record;
begin
  for held in
    with recursive tree (id, branch) as (
      select job_id, null::bigint
      union
      select l.on_id, coalesce(t.branch, l.on_id)
      from tree t, lateral (
        select x.on_id from link x where x.job_id = t.id and x.child and x.outcome is null offset 0
      ) l
    )
    select t.id, t.branch, j.waits_for, l.error = _with_parent_mark() as for_child
    from tree t
    cross join lateral (
      select x.run_at, x.turn, x.waits_for from job x where x.id = t.id offset 0
    ) j
    left join lateral (
      select x.error from link x where x.job_id = t.id and -x.on_id = -j.waits_for offset 0
    ) l on true
    where j.run_at = 'infinity' and _is_parked(j.turn) is not true
  loop
    continue when case when held.for_child then _child_obstacle(held.waits_for) is null
      else held.branch is not null end;
    update job j set turn = _turn_queued(), waits_for = held.branch
    where j.id = job_id and _is_parked(j.turn) and held.branch is not null;
    return format('job %s: %s', job_id, case when held.waits_for is null
      then 'it was suspended before, or a release before 0014 cancelled it and kept no links'
      else split_part(_failure_of(held.id, held.waits_for), e'\n', 1) end);
  end loop;
  return null;
end
$$;
