-- _limit_lock_key: the key of the advisory lock that a claim of a queue with limits holds.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _limit_lock_key(queue_id bigint)
returns bigint
language sql
stable
return queue_id # ('throttle'::regclass::bigint << 31);

comment on function _limit_lock_key is 'Key of the lock of a queue with limits. Private.';
