-- _idle_lock_key: the key of a queue's idle lock (wait_begin).
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Made from the oid of this schema's own table, as _lane_lock_key.
create or replace function _idle_lock_key(queue_id bigint)
returns bigint
language sql
stable
return queue_id # ('queue'::regclass::bigint << 31);

comment on function _idle_lock_key is 'Key of a queue''s idle lock. Private.';
