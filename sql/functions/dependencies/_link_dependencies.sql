-- _link_dependencies: makes newly inserted jobs wait for jobs that _require_live_jobs has returned.
--
-- Locks:  the new jobs; as _add_lane and _flag_linked.
-- Raises: as _flag_linked.
-- Notes:  The dependencies do not stay locked and can end before the commit. They are linked
--         regardless; at commit, _flag_linked flags them or finds that they have ended.
create or replace function _link_dependencies(ids bigint[], dependencies bigint[])
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
  lane bigint;
begin
  -- 1. Flag the lanes, so that claims evaluate the links of their jobs.
  for lane in
    select distinct j.lane_id from job j where j.id = any (ids)
  loop
    perform _add_lane(lane, linked => true);
  end loop;

  -- 2. Park the jobs on the dependency with the highest id, which is likely to end last. A job that
  -- was enqueued as suspended has an infinite run_at, and stays suspended. A job that is
  -- already parked has one too, and must not become suspended.
  update job j
  set linked = true,
    turn = case when j.run_at < 'infinity' then _turn_parked_dependency() else _turn_queued() end,
    waits_for = case when j.run_at < 'infinity' then dependencies[cardinality(dependencies)] end,
    resume_at = _time_to_resume(j, clock),
    run_at = 'infinity'
  where j.id = any (ids) and j.turn is distinct from _turn_parked_dependency();

  -- 3. Link each job to each dependency.
  insert into link (job_id, on_id, child, at_commit)
  select u.id, o.id, false,
    -- Flagging a dependency now would block its heartbeats. Mark one link of each dependency
    -- instead, so that a trigger flags the dependency at commit.
    case when u.id = ids[1] and not o.own_row and _defer_link_flag(o.id) then true end
  from (
    select a.id, exists (
        select from job j where j.id = a.id and _written_by_this_xact(j.xmin) offset 0) as own_row
    from unnest(dependencies) a (id)
    offset 0
  ) o
  cross join unnest(ids) u (id);
  perform _flag_links_on_replica();

  -- 4. Flag at once the dependencies that this transaction has written, whose locks it holds.
  perform _flag_linked(array(
    select j.id from job j
    where j.id = any (dependencies) and j.linked is null and _written_by_this_xact(j.xmin)));
end
$$;
