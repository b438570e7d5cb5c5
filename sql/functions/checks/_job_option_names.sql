-- _job_option_names: returns the keys that the `options` of a job may have.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  A new option also needs a check in _apply_job_options.
create or replace function _job_option_names()
returns text[]
language sql
immutable
return '{attempt, child_results, dedup_aligned, dedup_offset, external_id, keep_dead, keep_done,
  last_error, max_run_time, on_failure, retry_for, suspended}'::text[];
