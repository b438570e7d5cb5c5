-- _dead_letter_jobs: ends jobs as dead: they become rows of dead_job, or letters in the dead letter queue of
-- their queue.
--
-- Locks:  the rows, which the caller has locked already; a producer's locks in the lanes of dead
--         letter queues (_register_producer); as _move_to_dead.
-- Raises: nothing: what cannot become a letter becomes a row of dead_job. Claims bury what expired
--         in any queue, so an error here would stop them all.
-- Notes:  errors as in _move_to_dead. The dead letter queue is the one that the queue has now, not when
--         the job was enqueued. A queue that others send letters to cannot be dropped; were it gone
--         all the same, the job would be among the dead.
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
    if exists (
      select from queue q
      where q.id = dlq_id and q.current and q.policy not in ('standard', 'short'))
    then
      perform _add_lane(_lane_id(dlq_id), ordered => true);
    end if;
    dlq_ids := dlq_ids || dlq_id;
  end loop;
  if cardinality(dlq_ids) = 0 then
    return _move_to_dead(ids, reason, errors, dlq_ids);
  end if;

  begin
    moved := _move_to_dead(ids, reason, errors, dlq_ids);
  exception when program_limit_exceeded then
    -- Which of them it is, only trying tells.
    if cardinality(ids) = 1 then
      return _move_to_dead(ids, reason, errors, array[]::bigint[]);
    end if;
    for i in 1..cardinality(ids) loop
      moved := moved + _dead_letter_jobs(ids[i:i], reason, errors[i:i]);
    end loop;
    return moved;
  end;
  foreach dlq_id in array dlq_ids loop
    perform _notify_if_idle(dlq_id);
  end loop;
  return moved;
end
$$;

comment on function _dead_letter_jobs is
  'Moves locked jobs to dead_job or into a dead letter queue; answers how many. Private.';
