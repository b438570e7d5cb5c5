-- _max_expired_run: the number of expired jobs that one scan of a lane may pass.
--
-- Notes:  This exceeds the rows of a budget, because passing a job only reads it.
create or replace function _max_expired_run()
returns integer
language sql
immutable
return 50000;
