-- _group_lock_key: the key of the advisory lock on a group.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Held by a claim that gives one of the group's places to a job. Nobody waits for it. Two
--         groups with one key only keep each other's claims apart.
create or replace function _group_lock_key(queue_id bigint, group_key text)
returns bigint
language sql
stable
return hashtextextended(group_key, queue_id # ('job'::regclass::bigint << 31));

comment on function _group_lock_key is 'Key of the lock of a group. Private.';
