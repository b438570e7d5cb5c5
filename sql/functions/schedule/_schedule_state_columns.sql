-- _schedule_state_columns: returns the columns of schedule that are no arguments of the function.
create or replace function _schedule_state_columns()
returns text[]
language sql
immutable
return '{times,changed_at,paused,tick_at,due_at,last_run_at,last_job_id,last_skip_at,last_error}'
  ::text[];
