-- _bucket_lock_key: the key of the advisory lock on (lane, slot) that a producer holds who began in it.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _bucket_lock_key(lane_id bigint, instant timestamptz)
returns bigint
language sql
stable
return hashfloat8extended(date_part('epoch', _time_bucket(instant)), _lane_lock_key(lane_id));

comment on function _bucket_lock_key is
  'Key of the lock of those who became producers of a lane in the slot of an instant. Private.';
