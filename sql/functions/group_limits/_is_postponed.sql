-- _is_postponed: returns one row, which is true if _hold_group set the job's run_at.
--
-- Notes:  The planner inlines this function, so the caller's settings apply.
create or replace function _is_postponed(
  queue_id bigint,
  key text,
  run_at timestamptz,
  job_id bigint
)
returns setof boolean
language sql
stable
as $$
  select exists (
    select from postponed_job p
    where p.queue_id = _is_postponed.queue_id
      and p.group_key = key
      and p.run_at = _is_postponed.run_at
      and p.job_id = _is_postponed.job_id
    offset 0)
$$;
