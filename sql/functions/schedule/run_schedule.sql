-- run_schedule: enqueues the job of a schedule now, between its ticks.
--
-- Locks:  as _find_schedule and enqueue.
-- Raises: 22023 no such schedule; as enqueue.
-- Notes:  last_run_at never decreases, because a tick can fire slightly early and later calls count
--         the next tick from it.
create or replace function run_schedule(name text, out job_id bigint, out outcome text)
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
  target schedule;
  tick timestamptz;
begin
  perform _check_caller('run_schedule');
  target := _find_schedule(name);
  if target.overlap = 'skip' and exists (select from job j where j.id = target.last_job_id) then
    job_id := target.last_job_id;
    outcome := 'overlap';
    return;
  end if;
  tick := _now();
  select e.job_id, e.outcome into job_id, outcome from _enqueue_tick(target, tick) e;
  if outcome <> 'existing' then
    update schedule s set last_run_at = greatest(s.last_run_at, tick), last_job_id = job_id
    where s.name = target.name;
  end if;
end
$$;

comment on function run_schedule is $comment$
Enqueues the job of a schedule now, even if the schedule is paused.

The next tick does not move. The new job becomes the schedule's last job.

Returns `job_id` and the outcome of `enqueue`. If the schedule's `overlap` is `skip` and its
previous job is unfinished, returns that job and the outcome `overlap` instead.

Arguments:
  name: The name of an existing schedule.

Errors: JQ001, JQ007, 22023.

Example:
  select pgq_sql.schedule('digest', 'emails', cron => '@daily');
  select outcome from pgq_sql.run_schedule('digest');
  -- inserted
$comment$;
