-- promote: makes a scheduled job ready now.
--
-- Locks:  the job's row; a producer's locks in its lane (_register_producer).
-- Raises: 22023 for null.
-- Notes:  The loop retries if the job is reprioritized or replaced concurrently, because the
--         transaction must be registered in the job's current lane.
create or replace function promote(job_id bigint)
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
  state text;
begin
  perform _check_caller('promote');
  perform _apply_job_replacement(job_id);
  state := _job_state(job_id);
  while state = 'scheduled' loop
    lane := (select j.lane_id from job j where j.id = promote.job_id);
    stamp := _register_producer(lane);
    update job j
    set (run_at, resume_at) = (select * from _make_due(j.run_at, j.resume_at, stamp))
    where j.id = promote.job_id
      and j.lane_id = lane
      and j.lease_until is null
      and j.run_at < 'infinity'
      and j.run_at > stamp;
    if found then
      perform _notify_if_idle(_queue_of(lane));
      if _is_in_wait(job_id) then
        raise notice 'job % still waits', job_id
          using hint = 'It runs now and returns to its wait. Send a signal to end the wait.';
      end if;
      return 'promoted';
    end if;
    state := _job_state(job_id);
  end loop;
  return state;
end
$$;

comment on function promote is $comment$
Makes a job that is waiting for its run time or retry ready now.

Returns `promoted`, or the job's state if it was not scheduled: `ready`, `waiting`, `running`,
`suspended` or `gone`. A job with an expired lease counts as running until it is swept.

A wait or sleep does not end: the job runs and waits again, which a notice reports. `get_waits`
lists the signals that end it.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.reschedule(job_id => 2, delay => '1 hour');
  select pgq_sql.promote(job_id => 2);
  -- promoted
$comment$;
