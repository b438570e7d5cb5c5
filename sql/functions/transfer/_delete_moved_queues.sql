-- _delete_moved_queues: drops one of the two copies of moved queues, with its jobs, schedules and
-- named limits.
--
-- Locks:  as _lock_queue_table and _delete_moved_schedules; the lane locks, exclusively, which
--         waits for open producers; as _lock_for_move, _delete_side_rows, _drop_queue and
--         drop_limit.
-- Raises: as _lock_queue_table and _drop_queue.
-- Notes:  `copied` has the digests that _lock_for_move returned when the copy was made. `deleted`
--         counts the live and dead jobs that still have one of them. A job that was added, replaced
--         or restored since, or has got a step or signal, may exist in this form only here. It
--         stays as a dead job; `kept` counts these.
--         new_shard is null if the move is being undone.
create or replace function _delete_moved_queues(
  queue_ids bigint[],
  copied bigint[],
  new_shard integer
)
returns table (deleted bigint, kept bigint)
language plpgsql
volatile
set search_path from current
as $$
declare
  names text[];
  limits text[];
  unfinished bigint[];
  finished bigint[];
begin
  perform _lock_queue_table(linking => true);
  names := array(select q.name from queue q where q.id = any (queue_ids) and q.current);
  limits := _limits_of_queues(queue_ids);
  perform _delete_moved_schedules(names);
  perform pg_advisory_xact_lock(_lane_lock_key(l.id))
  from lane l
  where _queue_of(l.id) = any (queue_ids);

  -- A join could be planned as a nested loop.
  unfinished := array(
    select max(u.job_id)
    from (select * from _lock_for_move(queue_ids) union all select null, unnest(copied)) u
    group by u.digest
    having count(*) > 1);
  perform _notify_running(unfinished);
  with live as (
    delete from job j where j.id = any (unfinished) returning j.id
  ), dead as (
    delete from dead_job d where d.id = any (unfinished) returning d.id
  ), done as (
    delete from done_job d where d.queue_id = any (queue_ids) returning d.id
  )
  select array(table live union all table dead), array(table done)
  into unfinished, finished;
  if new_shard is not null then
    -- get_result also finds a job through the error history of its dead letter.
    perform _record_moved_jobs(array(
      select unnest(unfinished || finished)
      union
      select e.failed_job_id from job_error e where e.job_id = any (unfinished || finished)
    ), new_shard);
  end if;
  perform _delete_side_rows(unfinished || finished);
  -- A cancelled job that stays could otherwise be restored and run before its moved prerequisite.
  update link l set outcome = 'cancelled', error = format('job %s was moved', l.on_id)
  where l.on_id = any (unfinished) and l.on_id > 0 and l.outcome is null
    and _queue_of_job(l.job_id) is null;
  delete from job_external_id x where x.queue_id = any (queue_ids);
  perform _record_discarded_jobs(unfinished || finished);

  update queue q set dead_letter_queue_id = null where q.id = any (queue_ids);
  perform _dead_letter_jobs(array(
    select j.id
    from unnest(queue_ids) q (id)
    join job j on j.lane_id between _first_lane(q.id) and _last_lane(q.id) and j.lane_id > 0
    order by j.id
    for update of j), 'queue dropped');
  perform _drop_queue(_find_queue(n), force => false) from unnest(names) n;
  -- Another queue may have been given a limit after the move was interrupted.
  perform drop_limit(n.name)
  from unnest(limits) n (name)
  where not exists (select from _queues_of_limits(array[n.name]));
  return query
  select cardinality(unfinished)::bigint, count(*)
  from dead_job d
  where d.queue_id = any (queue_ids);
end
$$;
