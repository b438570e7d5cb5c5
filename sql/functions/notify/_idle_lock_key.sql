-- _idle_lock_key: returns the key of the advisory lock that idle consumers of a queue hold.
create or replace function _idle_lock_key(queue_id bigint)
returns bigint
language sql
stable
return queue_id # ('queue'::regclass::bigint << 31);
