-- _limits_lock_key_0003: returns the key that release 0003 uses for a queue's parking lock.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  A transaction that began before the upgrade can still hold it. Claims also lock the group
--         of keyless jobs with this key, so callers only test it and never keep it.
create or replace function _limits_lock_key_0003(queue_id bigint)
returns bigint
language sql
stable
return _group_lock_key(queue_id, '');
