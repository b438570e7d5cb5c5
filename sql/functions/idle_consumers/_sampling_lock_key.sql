-- _sampling_lock_key: returns the key of the advisory lock that selects one consumer to read
-- pg_locks in the interval with this number.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  The sign separates these keys from those of _polling_lock_key.
create or replace function _sampling_lock_key(interval_number bigint)
returns bigint
language sql
stable
return hashfloat8extended(-interval_number::double precision, 'worker_report'::regclass::bigint);
