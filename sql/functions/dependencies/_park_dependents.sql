-- _park_dependents: parks those of the jobs that have an unfinished child or dependency.
--
-- Locks:  the job rows and one prerequisite of each (SKIP LOCKED); as _unpark_group_jobs.
-- Notes:  A prerequisite is a child or a dependency. It is locked and flagged before the job is
--         parked on it, so that the transaction that ends it sees the parked job.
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
  dependents bigint[];
  prerequisites bigint[];
  items loose_end[];
begin
  -- 1. Lock the jobs, and pair each with one live prerequisite. The two arrays are parallel.
  select array_agg(j.id), array_agg(prerequisite.id) into dependents, prerequisites
  from (
    select x.id, x.run_at, x.children
    from job x
    where x.id = any (ids)
      and x.linked
      -- Only ready and scheduled jobs are parked. A job whose turn is null has no pending
      -- prerequisites, and a suspended or held job has an infinite run_at.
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
    where l.job_id = j.id
      and l.outcome is null
      -- Do not park a job on a child while it is in a wait. Its signal or deadline could then not
      -- wake it.
      and not (in_wait and l.child)
      -- Leave a job in a wait to _evaluate_dependencies if it is unevaluated and not due.
      -- Otherwise each new child would read the links of all the others.
      and not (in_wait and j.run_at > clock and j.children is null)
    -- The highest id is likely to end last, so a parent of 10,000 children is evaluated only a few
    -- times. This is the order of the index link_of.
    order by l.job_id, -l.on_id
    limit 1
    -- A locked prerequisite may be ending. If all are locked, the job is left for the next claim.
    for no key update of x skip locked
  ) prerequisite;
  if dependents is null then
    return;
  end if;

  -- 2. Flag the prerequisites. A flag that another transaction has set is written again, so that a
  -- deleter with an older snapshot fails instead of missing the parked job.
  update job j
  set linked = true,
    -- A job that has no prerequisites of its own counts as evaluated, and so keeps its position in
    -- its group.
    children = case when not exists (select from link l where l.job_id = j.id offset 0)
      then coalesce(j.children, 0) else j.children end
  where j.id = any (prerequisites) and (j.linked is null or not _written_by_this_xact(j.xmin));

  -- 3. Park the jobs. Each gives up its group slot, since its prerequisites may be in the same
  -- group.
  -- test point: park dependents
  with parked as (
    update job j
    set turn = _turn_parked_dependency(),
      waits_for = prerequisites[array_position(dependents, j.id)],
      resume_at = _time_to_resume(j, clock),
      run_at = 'infinity'
    where j.id = any (dependents)
    returning _cleanup_item(j.id, j.lane_id, null, j.group_key, j.awaited) as item
  )
  -- 4. Unpark the next job of each group in which an awaited job was parked. _cleanup_item returns
  -- null for any other job.
  select array_agg(p.item) filter (where (p.item).job_id > 0) into items from parked p;
  if items is not null then
    perform _unpark_group_jobs(items);
  end if;
end
$$;
