-- _dead_letter_jobs: moves jobs to dead_job or to a dead-letter queue and returns their number.
--
-- Locks:  as _register_producer, for each dead-letter queue; as _move_to_dead. The caller has
--         locked the job rows.
-- Raises: nothing. A job too large for a dead letter goes to dead_job. A sweep dead-letters
--         expired jobs of all queues together, so an error would affect them all.
-- Notes:  errors is as in _move_to_dead.
create or replace function _dead_letter_jobs(ids bigint[], reason text, errors text[] default null)
returns bigint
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
  dlq_ids bigint[] := array[]::bigint[];
  dlq_id bigint;
  moved bigint := 0::bigint;
begin
  -- Register as a producer of each dead-letter queue. A queue's current dead-letter queue applies,
  -- not the one at enqueue.
  for dlq_id in
    select distinct x.dlq_id
    from (
      select (
        select q.dead_letter_queue_id from queue q where q.id = _queue_of(j.lane_id) and q.current
      ) as dlq_id
      from job j where j.id = any (ids)
    ) x
    where x.dlq_id is not null
    order by 1
  loop
    perform _register_producer(_lane_id(dlq_id));
    -- Under such a policy, dead letters join a group, and claims must learn that the lane has one.
    perform _add_lane(_lane_id(dlq_id), ordered => true)
    from queue q where q.id = dlq_id and q.current and _policy_serializes(q.policy);
    dlq_ids := dlq_ids || dlq_id;
  end loop;

  -- Without a dead-letter queue, all jobs go to dead_job, which no job is too large for.
  if cardinality(dlq_ids) = 0 then
    return _move_to_dead(ids, reason, errors, dlq_ids);
  end if;

  -- Move the jobs. Only a large job can exceed the limits of jsonb as a dead letter. The others
  -- avoid the exception block, which uses a subtransaction.
  if not exists (
    select from job j
    where j.id = any (ids) and not (_is_small_json(j.payload) and _is_small_json(j.headers)))
  then
    moved := _move_to_dead(ids, reason, errors, dlq_ids);
  else
    begin
      moved := _move_to_dead(ids, reason, errors, dlq_ids);
    exception when program_limit_exceeded then
      -- This job does not fit in a dead letter, so it goes to dead_job.
      if cardinality(ids) = 1 then
        return _move_to_dead(ids, reason, errors, array[]::bigint[]);
      end if;
      -- The error does not identify the oversized job, so retry each job separately.
      for i in 1..cardinality(ids) loop
        moved := moved + _dead_letter_jobs(ids[i:i], reason, errors[i:i]);
      end loop;
      return moved;
    end;
  end if;

  -- Notify the idle consumers of the dead-letter queues.
  foreach dlq_id in array dlq_ids loop
    perform _notify_if_idle(dlq_id);
  end loop;
  return moved;
end
$$;
