-- _has_unknown_task: returns whether the last worker that claimed a job did not know its task.
--
-- Notes:  The job must have no lease. After a day, _postpone retries the job instead of releasing
--         it. A job that has reached a wait since then keeps its last error.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _has_unknown_task(
  id bigint,
  last_token bigint,
  last_error text,
  run_at timestamptz,
  clock timestamptz
)
returns setof boolean
language sql
stable
as $$
  select case
    when last_token > 0 and (starts_with(last_error, 'unknown task ') or (
      select a.unknown_task from attempt_start a where a.job_id = id and a.token = last_token))
    then not exists (select from _pending_wait(id, run_at, clock) w where w.sets_run_time)
    else false end
$$;
