-- _job_updates: returns a counter that increases with each row of job that this transaction
-- updates.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _job_updates()
returns bigint
language sql
volatile
return pg_stat_get_xact_tuples_updated('job'::regclass);
