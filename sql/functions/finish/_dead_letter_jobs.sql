-- _dead_letter_jobs: moves jobs to dead_job or to a dead-letter queue and returns their number.
--
-- Locks:  as _register_producer, for each dead-letter queue; as _move_to_dead. The caller has
--         locked the job rows.
-- Raises: nothing. A job too large for a dead letter goes to dead_job. A sweep dead-letters
--         expired jobs of all queues together, so an error would affect them all.
-- Notes:  errors is as in _move_to_dead. The queue's current dead-letter queue applies, not the one
--         at enqueue. drop_queue rejects a dead-letter queue that is in use; if it is missing
--         nevertheless, the job goes to dead_job.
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
    perform _add_lane(_lane_id(dlq_id), ordered => true)
    from queue q where q.id = dlq_id and q.current and _policy_serializes(q.policy);
    dlq_ids := dlq_ids || dlq_id;
  end loop;
  if cardinality(dlq_ids) = 0 then
    return _move_to_dead(ids, reason, errors, dlq_ids);
  end if;

  -- An exception block uses a subtransaction, so ordinary jobs avoid it.
  if not exists (
    select from job j
    where j.id = any (ids) and not (_is_small_json(j.payload) and _is_small_json(j.headers)))
  then
    moved := _move_to_dead(ids, reason, errors, dlq_ids);
  else
    begin
      moved := _move_to_dead(ids, reason, errors, dlq_ids);
    exception when program_limit_exceeded then
      -- The error does not identify the oversized job, so retry each job separately.
      if cardinality(ids) = 1 then
        return _move_to_dead(ids, reason, errors, array[]::bigint[]);
      end if;
      for i in 1..cardinality(ids) loop
        moved := moved + _dead_letter_jobs(ids[i:i], reason, errors[i:i]);
      end loop;
      return moved;
    end;
  end if;
  foreach dlq_id in array dlq_ids loop
    perform _notify_if_idle(dlq_id);
  end loop;
  return moved;
end
$$;
