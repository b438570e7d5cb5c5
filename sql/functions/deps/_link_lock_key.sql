-- _link_lock_key: the key of the advisory lock that every open transaction holds which has named jobs
-- that others depend on.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _link_lock_key()
returns bigint
language sql
stable
return 'link'::regclass::bigint << 31;

comment on function _link_lock_key is 'Key of the lock of open producers of links. Private.';
