-- _lock_for_move: locks the schedules and the live and dead jobs of queues, and counts the jobs.
--
-- Locks:  the rows of schedule, dead_job and job.
-- Raises: nothing.
-- Notes:  A tick that fired after this call would be missing from the copy. A job that is added
--         later has an id above last_job_id.
create or replace function _lock_for_move(queue_ids bigint[])
returns table (jobs bigint, last_job_id bigint)
language plpgsql
volatile
set search_path from current
as $$
begin
  perform from schedule s
  where s.queue in (select q.name from queue q where q.id = any (queue_ids) and q.current)
  order by s.name
  for update;
  return query
  with dead as (
    select d.id from dead_job d where d.queue_id = any (queue_ids) order by d.id for update
  ), live as (
    select j.id
    from unnest(queue_ids) q (id)
    join job j on j.lane_id between _first_lane(q.id) and _last_lane(q.id) and j.lane_id > 0
    order by j.id
    for update of j
  )
  select count(*), coalesce(max(u.id), 0) from (table dead union all table live) u;
end
$$;
