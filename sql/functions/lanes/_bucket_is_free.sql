-- _bucket_is_free: returns true only if no other transaction is a producer that has registered for
-- a lane in a time bucket.
--
-- Locks:  as _lock_is_free.
create or replace function _bucket_is_free(lane_id bigint, bucket timestamptz)
returns boolean
language sql
volatile
return _lock_is_free(_bucket_lock_key(lane_id, bucket))
  and _lock_is_free(_bucket_lock_key(_all_lanes(), bucket));
