-- _expired_at_export: returns whether an export marks a job's lease as expired, or null if the job
-- has no lease.
--
-- Notes:  The arguments are fields of the record. _export_records writes -infinity. An export of
--         release 0002 can have enqueued_at instead; see _lease_end.
create or replace function _expired_at_export(lease_until timestamptz, enqueued_at timestamptz)
returns boolean
language sql
immutable
return lease_until in ('-infinity', enqueued_at);
