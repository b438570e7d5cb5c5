-- _job_writes: returns a counter that increases with each job that this transaction updates or
-- deletes, and with each hint that it writes for one.
--
-- Notes:  The server counts the rows, so the counter includes all that a step causes indirectly.
create or replace function _job_writes()
returns bigint
language sql
volatile
return pg_stat_get_xact_tuples_updated('job'::regclass)
  + pg_stat_get_xact_tuples_inserted('parked_rank'::regclass)
  + _cost_of_ending() * pg_stat_get_xact_tuples_deleted('job'::regclass);
