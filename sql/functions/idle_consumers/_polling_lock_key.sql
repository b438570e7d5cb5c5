-- _polling_lock_key: returns the key of the advisory lock with which one consumer asks all
-- consumers of the installation to poll.
--
-- Notes:  The key changes with each period, so the lock of a frozen consumer loses its effect.
create or replace function _polling_lock_key(clock timestamptz)
returns bigint
language sql
stable
return _advice_lock_key('polling', date_part('epoch', _polling_period_end(clock))::bigint);
