-- _crashes_until_isolated: returns the number of crashes in a row after which a job runs apart from
-- all other suspects.
--
-- Notes:  It follows from the limits in _record_suspects. A healthy job can share that many crashes
--         with the job that causes them.
create or replace function _crashes_until_isolated()
returns integer
language sql
immutable
return 3;
