-- _dedup_window: returns the length of the window that a job opens for its key, or null.
--
-- Notes:  With debounce, dedup_for is the quiet period before the job runs.
create or replace function _dedup_window(dedup_mode text, dedup_for interval)
returns interval
language sql
immutable
return case when dedup_mode is distinct from 'debounce' then dedup_for end;
