-- _lease_is_revoked: returns whether _lock_limit_usage has revoked a job's expired lease, or null
-- if the job has no lease.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _lease_is_revoked(j job)
returns boolean
language sql
immutable
return j.lease_until <= j.enqueued_at;
