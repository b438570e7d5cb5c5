-- resume: resumes a suspended job.
--
-- Locks:  the job's row; a producer's locks in its lane (_register_producer).
-- Raises: 22023 for null.
-- Notes:  The job keeps its position in its group. A job held by on_dead = 'hold' runs despite its
--         failed dependency. The loop retries as in promote.
create or replace function resume(job_id bigint)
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
  stamp timestamptz;
  state text := _job_state(job_id);
begin
  perform _check_caller('resume');
  while state = 'suspended' loop
    lane := (select j.lane_id from job j where j.id = resume.job_id);
    stamp := _register_producer(lane);
    update job j
    set run_at = greatest(j.resume_at, stamp),
      resume_at = case when j.turn is not null then j.resume_at end,
      turn = case when j.turn is not null then _turn_unparked() end,
      on_dead = case when j.waits_for is null then j.on_dead else 'run' end,
      last_error = case when j.on_dead = 'hold' and j.waits_for is not null
        then _last_attempt_error(j.id) else j.last_error end,
      waits_for = null,
      awaited = j.turn is not null or j.awaited
    where j.id = resume.job_id
      and j.lane_id = lane
      and j.run_at = 'infinity'
      and _is_parked(j.turn) is not true;
    if found then
      perform _notify_if_idle(_queue_of(lane));
      return 'resumed';
    end if;
    state := _job_state(job_id);
  end loop;
  return state;
end
$$;

comment on function resume is $comment$
Resumes a suspended job at its original run time, or now if that has passed.

Returns `resumed`, or the job's state if it was not suspended: `ready`, `scheduled`, `waiting`,
`running` or `gone`.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.suspend(job_id => 2);
  select pgq_sql.resume(job_id => 2);
  -- resumed
$comment$;
