-- _is_valid_position: returns whether _check_job would accept a priority, a delay and a run time.
create or replace function _is_valid_position(
  priority integer,
  delay interval,
  run_at timestamptz,
  clock timestamptz
)
returns boolean
language sql
stable
return (priority is null or _is_valid_priority(priority))
  and (delay is null or _is_valid_duration(delay))
  and (run_at is null or _is_valid_run_at(run_at, clock));
