-- _unpark_dependents: unparks the jobs that are parked or held on one of the given jobs.
--
-- Locks:  their rows FOR NO KEY UPDATE (SKIP LOCKED), which permits new children; as
--         _register_job_lanes.
-- Raises: nothing.
-- Notes:  An unparked job joins the end of its group, and the next claim evaluates it again. Locked
--         rows are recorded in passed_over instead of waited for. Consumers are always notified,
--         because a dependent that could not be parked may also be runnable now.
create or replace function _unpark_dependents(ended bigint[])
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
  waiting constant bigint[] := array(
    select distinct w.id
    from unnest(array(
      select l.job_id from link l where l.on_id = any (ended) and l.on_id > 0)) w (id)
    where w.id > 0
    order by w.id);
  ids constant bigint[] := array(
    select j.id
    from job j
    where j.id = any (waiting) and j.waits_for = any (ended)
    for no key update skip locked);
  stamp timestamptz;
begin
  if cardinality(ids) > 0 then
    stamp := _register_job_lanes(ids);
    update job j
    set run_at = greatest(j.resume_at, stamp),
      resume_at = null,
      turn = _turn_unparked(),
      awaited = j.awaited or j.group_key is not null,
      waits_for = null,
      children = null
    where j.id = any (ids);
  end if;
  if cardinality(ids) < cardinality(waiting) then
    insert into passed_over (queue_id, job_id)
    select _queue_of(j.lane_id), j.waits_for
    from job j
    where j.id = any (array(select unnest(waiting) except select unnest(ids)))
      and j.waits_for = any (ended);
  end if;
  perform _notify_job_queues(waiting);
end
$$;
