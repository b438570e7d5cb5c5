-- _until_cause_ends: returns the keep_until of a cancelled job that stays as long as a dead job.
--
-- Notes:  The time is finite, because some drivers cannot read infinity from the view done_jobs.
create or replace function _until_cause_ends()
returns timestamptz
language sql
immutable
return timestamptz '9999-01-01 00:00+00';
