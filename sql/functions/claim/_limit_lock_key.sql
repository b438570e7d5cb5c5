-- _limit_lock_key: returns the key of the advisory lock that serializes claims under limits.
create or replace function _limit_lock_key(queue_id bigint)
returns bigint
language sql
stable
return queue_id # ('throttle'::regclass::bigint << 31);
