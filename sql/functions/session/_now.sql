-- _now: returns the time used for all leases, run times and watermarks.
--
-- Notes:  now() is fixed at the start of a transaction and would shorten a lease by the
--         transaction's age. Tests replace this function to control time.
create or replace function _now()
returns timestamptz
language sql
volatile
return clock_timestamp();
