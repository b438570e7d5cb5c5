-- _unpark_waiting_jobs: unparks up to n of the waiting jobs that are parked or held on an ended
-- job, defers the others, and returns the number unparked. waiting must ascend.
--
-- Locks:  their rows FOR NO KEY UPDATE (SKIP LOCKED), which permits new children; as
--         _register_job_lanes.
-- Notes:  An unparked job joins the end of its group, and the next claim evaluates it again.
--         Locked jobs and those beyond n get one row of passed_over for each queue and batch. The
--         row has the batch's first id, so that _unpark_deferred_dependents reads no other batch.
--         Consumers are always notified, because a dependent that could not be parked may also be
--         runnable now.
create or replace function _unpark_waiting_jobs(waiting bigint[], ended bigint[], n integer)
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
  ids constant bigint[] := array(
    select j.id
    from job j
    where j.id = any (waiting) and j.waits_for = any (ended)
    order by j.id
    limit n
    for no key update skip locked);
  stamp timestamptz;
  deferred_queues bigint[];
  not_deferred bigint[] := waiting;
begin
  if cardinality(ids) > 0 then
    stamp := _register_job_lanes(ids);
    update job j
    set run_at = greatest(j.resume_at, stamp),
      -- A successor keeps its position, so that its wait does not change the order of its group.
      resume_at = case when j.dedup_key is not null and j.group_key is not null then (
        select j.resume_at from link l
        where l.job_id = j.id and -l.on_id = -j.waits_for
          and _is_predecessor_link(l.child, l.result)) end,
      turn = _turn_unparked(),
      awaited = j.awaited or j.group_key is not null,
      last_error = case when j.on_dead = 'hold' and not _is_parked(j.turn)
        then _last_attempt_error(j.id) else j.last_error end,
      waits_for = null,
      children = null
    where j.id = any (ids);
  end if;
  if cardinality(ids) < cardinality(waiting) then
    with dependent as materialized (
      -- A function such as width_bucket would copy the whole array for each row.
      select w.id, (w.position - 1) / _unpark_batch() as batch, j.lane_id, j.waits_for,
        (j.waits_for = any (ended)) is true as is_deferred
      from unnest(waiting) with ordinality w (id, position)
      cross join lateral (select x.lane_id, x.waits_for from job x where x.id = w.id offset 0) j
    ), deferred as (
      insert into passed_over (queue_id, job_id, group_key)
      select _queue_of(j.lane_id), j.waits_for, min(j.id)::text
      from dependent j
      where j.is_deferred
      group by 1, 2, j.batch
      returning queue_id
    )
    select array(select distinct d.queue_id from deferred d),
      array(select j.id from dependent j where not j.is_deferred)
    into deferred_queues, not_deferred;
    perform _notify_if_idle(q.id) from unnest(deferred_queues) q (id) where cardinality(ids) = n;
  end if;
  perform _notify_job_queues(not_deferred);
  return cardinality(ids)::bigint;
end
$$;
