-- _lock_for_move: locks the schedules, the live and dead jobs and the named limits of queues, and
-- returns the jobs.
--
-- Locks:  the rows of declared_schedule, schedule, dead_job, job and named_limit.
-- Notes:  A tick, or a change or pause of a limit, after this call would be missing from the copy.
--         The steps are read in a new statement, which sees a signal that the locks waited for.
create or replace function _lock_for_move(queue_ids bigint[])
returns table (job_id bigint, digest bigint)
language plpgsql
volatile
set search_path from current
as $$
declare
  queue_names constant text[] := array(
    select q.name from queue q where q.id = any (queue_ids) and q.current);
  ids bigint[];
  digests bigint[];
begin
  -- The move deletes these rows later, and a starting worker locks them before the schedules.
  perform from declared_schedule d
  where d.schedule in (select s.name from schedule s where s.queue = any (queue_names))
  order by d.schedule
  for update;
  perform from schedule s where s.queue = any (queue_names) order by s.name for update;
  with dead as (
    select d.id, _job_digest(d.id, d.enqueued_at, d.dedup_key, d.run_at, d.headers, d.payload)
    from dead_job d
    where d.queue_id = any (queue_ids)
    order by d.id
    for update
  ), live as (
    select j.id, _job_digest(
      j.id, j.enqueued_at, j.dedup_key, coalesce(j.resume_at, j.run_at), j.headers, j.payload)
    from unnest(queue_ids) q (id)
    join job j on j.lane_id between _first_lane(q.id) and _last_lane(q.id) and j.lane_id > 0
    order by j.id
    for update of j
  )
  select array_agg(u.id), array_agg(u.hash) into ids, digests
  from (table dead union all table live) u (id, hash);
  perform from named_limit l
  where l.name = any (_limits_of_queues(queue_ids) collate "C")
  order by l.name
  for update;
  return query select u.id, u.hash # _steps_digest(u.id) from unnest(ids, digests) u (id, hash);
end
$$;
