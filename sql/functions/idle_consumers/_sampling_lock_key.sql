-- _sampling_lock_key: returns the key of the advisory lock that selects one consumer to read
-- pg_locks in the interval with this number.
create or replace function _sampling_lock_key(interval_number bigint)
returns bigint
language sql
stable
return _advice_lock_key('sampling', interval_number);
