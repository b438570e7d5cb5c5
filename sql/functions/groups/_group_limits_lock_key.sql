-- _group_limits_lock_key: returns the key of the advisory lock that keeps _hold_group and
-- _wake_groups of one queue apart.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  No group has the empty key.
create or replace function _group_limits_lock_key(queue_id bigint)
returns bigint
language sql
stable
return _group_lock_key(queue_id, '');
