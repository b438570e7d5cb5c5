-- _mean_failed_seconds: returns the lowest possible mean time of a minute's failed runs, or null if
-- none failed. It assumes that every other run took as long as the longest one.
create or replace function _mean_failed_seconds(m task_minute)
returns double precision
language sql
immutable
return (m.run_seconds - greatest(m.runs - m.failed, 0) * m.max_run_seconds) / nullif(m.failed, 0);
