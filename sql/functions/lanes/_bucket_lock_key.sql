-- _bucket_lock_key: returns the advisory lock key for the producers of a lane in one time bucket.
create or replace function _bucket_lock_key(lane_id bigint, instant timestamptz)
returns bigint
language sql
stable
return hashfloat8extended(date_part('epoch', _time_bucket(instant)), _lane_lock_key(lane_id));
