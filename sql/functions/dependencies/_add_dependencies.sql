-- _add_dependencies: makes newly inserted jobs wait for the jobs in depends_on.
--
-- Locks:  the new jobs; as _require_live_jobs, _add_lane and _flag_linked.
-- Raises: JQ003 if a dependency is not a live job; JQ004 if a cycle could arise; the warning 01JQ1
--         if a dependency is a dead letter. A producer gets such an id when it reuses the external
--         id of a job that has died.
-- Notes:  The dependencies do not stay locked and can end before the commit. They are linked
--         regardless; at commit, _flag_linked flags them or finds that they have ended.
create or replace function _add_dependencies(ids bigint[], depends_on bigint[])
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
  dependencies constant bigint[] := _require_live_jobs(depends_on);
  lane bigint;
  wrong record;
  letter_id bigint;
begin
  -- 1. Check the dependencies. A parent waits for its children and can gain more at any time. To
  -- rule out cycles even between concurrent transactions, a job may depend only on jobs of older
  -- trees and on its older siblings.
  select j.id, o.id as on_id into wrong
  from job j
  cross join lateral (select x.* from job x where x.id = any (dependencies) offset 0) o
  where j.id = any (ids)
    and coalesce(o.tree_id, o.id) >= coalesce(j.tree_id, j.id)
    and (o.parent_id = j.parent_id and o.id < j.id) is not true
  limit 1;
  if found then
    raise exception 'depends_on could create a dependency cycle'
      using errcode = 'JQ004',
        detail = concat_ws(': ', _tree_node(),
          format('job %s cannot depend on job %s', wrong.id, wrong.on_id)),
        hint = 'A child may depend only on older siblings and on jobs of older trees.';
  end if;
  select j.id into letter_id
  from job j where j.id = any (dependencies) and _is_dead_letter(j.payload);
  if found then
    raise warning 'depends_on names a dead letter; the new job will not wait for its replayed job'
      using errcode = '01JQ1', detail = format('job %s', letter_id);
  end if;

  -- 2. Flag the lanes, so that claims evaluate the links of their jobs.
  for lane in
    select distinct j.lane_id from job j where j.id = any (ids)
  loop
    perform _add_lane(lane, linked => true);
  end loop;

  -- 3. Park the jobs on the dependency with the highest id, which is likely to end last. A job that
  -- was enqueued as suspended has an infinite run_at, and stays suspended.
  update job j
  set linked = true,
    turn = case when j.run_at < 'infinity' then _turn_parked_dependency() else _turn_queued() end,
    waits_for = case when j.run_at < 'infinity' then dependencies[cardinality(dependencies)] end,
    resume_at = _time_to_resume(j, clock),
    run_at = 'infinity'
  where j.id = any (ids);

  -- 4. Link each job to each dependency.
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

  -- 5. Flag at once the dependencies that this transaction has written, whose locks it holds.
  perform _flag_linked(array(
    select j.id from job j
    where j.id = any (dependencies) and j.linked is null and _written_by_this_xact(j.xmin)));
end
$$;
