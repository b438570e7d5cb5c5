-- reprioritize: changes the priority of a job that is not running.
--
-- Locks:  the job's row; a producer's locks in the new lane (_register_producer).
-- Raises: 22023 for nulls and a priority out of range.
-- Notes:  A ready job gets a new run_at, because claims do not scan behind the watermark of its new
--         lane. A running job cannot move: its retry would enter a lane in which the worker is not
--         registered. The loop retries if a producer replaces the job concurrently.
create or replace function reprioritize(job_id bigint, priority integer)
returns text
language plpgsql
volatile
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  lane bigint;
  before bigint;
  ordered boolean;
  linked boolean;
  stamp timestamptz;
begin
  perform _check_caller('reprioritize');
  perform _apply_job_replacement(job_id);
  if priority is null or priority not between -32768 and 32767 then
    raise exception 'priority is out of range'
      using errcode = '22023',
        detail = format('priority = %s', priority),
        hint = 'The range is -32768 to 32767; higher runs first.';
  end if;
  loop
    select _lane_id(_queue_of(j.lane_id), priority), j.lane_id, j.group_key is not null,
      coalesce(j.linked, false)
    into lane, before, ordered, linked
    from job j where j.id = reprioritize.job_id and j.lease_until is null;
    exit when lane is null or lane = before;
    stamp := _register_producer(lane);
    perform _add_lane(lane, ordered, linked);
    update job j
    set lane_id = lane,
      run_at = greatest(j.run_at, stamp),
      resume_at = case when j.turn = _turn_queued() then _group_position(j)
        else j.resume_at end,
      turn = case when j.turn = _turn_queued() and j.run_at < 'infinity' then _turn_unparked()
        else j.turn end,
      awaited = j.awaited or j.turn is not null
    where j.id = reprioritize.job_id and j.lease_until is null and j.lane_id <> lane;
    if found then
      perform _record_parked_ranks(array[job_id]) where ordered;
      perform _notify_if_idle(_queue_of(lane));
      return 'reprioritized';
    end if;
  end loop;
  return _job_state(job_id);
end
$$;

comment on function reprioritize is $comment$
Changes the priority of a job that is not running.

A ready job goes behind the ready jobs of its new priority.

Returns `reprioritized`, or the job's state if nothing changed: `running`, `ready`, `scheduled`,
`waiting`, `suspended` or `gone`. A job with an expired lease counts as running until it is swept.

Arguments:
  job_id: The id of the job.
  priority: The new priority, -32768 to 32767. Higher runs first.

Errors: 22023.

Example:
  select pgq_sql.reprioritize(job_id => 2, priority => 10);
  -- reprioritized
$comment$;
