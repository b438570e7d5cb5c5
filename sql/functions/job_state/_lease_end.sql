-- _lease_end: returns when a job's lease ends, or null if it has none or the end is unknown.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Under max_running or rate_limit, releases 0001 and 0002 overwrite an expired lease_until
--         with enqueued_at. Such a row remains until a sweep recovers the job.
create or replace function _lease_end(j job)
returns timestamptz
language sql
immutable
return nullif(j.lease_until, j.enqueued_at);
