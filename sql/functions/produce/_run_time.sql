-- _run_time: returns when a job that is enqueued at `clock` becomes due.
--
-- Raises: nothing; delay has passed _check_duration.
create or replace function _run_time(clock timestamptz, delay interval, run_at timestamptz)
returns timestamptz
language sql
stable
return coalesce(clock + _fixed_interval(delay), greatest(clock, run_at));
