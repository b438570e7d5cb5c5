-- _change_lock_key: returns the key of the advisory lock that serializes the pauses, resumes and
-- changes of limits of a queue and its groups.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _change_lock_key(queue_id bigint)
returns bigint
language sql
stable
return queue_id # ('queue_option'::regclass::bigint << 31);
