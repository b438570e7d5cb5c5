-- _is_valid_run_at: returns whether a run time is finite and at most 285 years after `clock`.
create or replace function _is_valid_run_at(run_at timestamptz, clock timestamptz)
returns boolean
language sql
stable
return isfinite(run_at) and run_at <= clock + interval '9007199254740 ms';
