-- _park_dependents: parks those of the jobs that have an unfinished child or dependency.
--
-- Locks:  the job rows and one prerequisite of each (SKIP LOCKED); as _unpark_group_jobs.
-- Raises: nothing.
-- Notes:  The prerequisite (a child or dependency) is locked and flagged first, so that the
--         transaction that ends it sees the parked job. The one with the highest id is chosen
--         because it is likely to end last: a parent of 10,000 children is then evaluated only a
--         few times. If all prerequisites are locked, the job is left for the next claim.
--         A parked job releases its group slot, since its prerequisites may be in the same group.
--         A job in a wait is not parked on a child, which would hide its signal and deadline. Until
--         it is due, it is left to _evaluate_deps, so that a new child does not read the others.
create or replace function _park_dependents(ids bigint[])
returns void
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
  waiting bigint[];
  others bigint[];
  items loose_end[];
begin
  select array_agg(j.id), array_agg(o.id) into waiting, others
  from (
    select x.id, x.run_at, x.children
    from job x
    where x.id = any (ids)
      and x.linked
      and not _is_parked(x.turn)
      and x.lease_until is null
      and x.run_at < 'infinity'
    order by x.id
    for update skip locked
  ) j
  cross join _is_in_wait(j.id) in_wait
  cross join lateral (
    select x.id
    from link l
    join job x on x.id = l.on_id
    where l.job_id = j.id and l.outcome is null and not (in_wait and l.child)
      and not (in_wait and j.run_at > clock and j.children is null)
    order by l.job_id, -l.on_id
    limit 1
    for no key update of x skip locked
  ) o;
  if waiting is null then
    return;
  end if;
  -- Rewrite the flag, so that a deleter with an older snapshot fails instead of missing the job.
  -- A job without prerequisites counts as evaluated and keeps its position in its group.
  update job j
  set linked = true,
    children = case when not exists (select from link l where l.job_id = j.id offset 0)
      then coalesce(j.children, 0) else j.children end
  where j.id = any (others) and (j.linked is null or not _written_by_this_xact(j.xmin));
  -- test point: park dependents
  with held as (
    update job j
    set turn = _turn_parked_dependency(),
      waits_for = others[array_position(waiting, j.id)],
      resume_at = _time_to_resume(j, clock),
      run_at = 'infinity'
    where j.id = any (waiting)
    returning _cleanup_item(j.id, j.lane_id, null, j.group_key, j.awaited) as item
  )
  select array_agg(h.item) filter (where (h.item).job_id > 0) into items from held h;
  if items is not null then
    perform _unpark_group_jobs(items);
  end if;
end
$$;
