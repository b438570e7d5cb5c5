-- _lease_end: returns when a job's lease ends, or null if it has none or the end is unknown.
--
-- Notes:  A lease that expired under release 0001 or 0002 can have enqueued_at as its lease_until,
--         until a sweep recovers the job. A migration cannot correct it, because the end is lost.
create or replace function _lease_end(j job)
returns timestamptz
language sql
immutable
return nullif(j.lease_until, j.enqueued_at);
