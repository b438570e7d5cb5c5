-- _is_current_suspect: returns whether a job's row of suspect, which names `attempt`, applies to
-- its lease or else to its next claim.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Any other failure outdates the row, by changing the job's attempt or its last_error.
create or replace function _is_current_suspect(j job, attempt integer)
returns boolean
language sql
immutable
return _may_be_suspect(j.last_error)
  and j.attempt = case when j.lease_until is null then attempt - 1 else attempt end;
