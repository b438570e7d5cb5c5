-- _job_writes: returns a counter that increases with each job that this transaction updates or
-- deletes.
--
-- Notes:  The server counts the rows, so the counter includes all that a step causes indirectly.
create or replace function _job_writes()
returns bigint
language sql
volatile
return pg_stat_get_xact_tuples_updated('job'::regclass)
  + _cost_of_ending() * pg_stat_get_xact_tuples_deleted('job'::regclass);
