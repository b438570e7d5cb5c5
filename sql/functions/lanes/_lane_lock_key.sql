-- _lane_lock_key: returns the key of the advisory lock that every open producer of a lane holds.
--
-- Notes:  The table OID separates the key from those of other installations and applications. A
--         collision is harmless: one lane's producer then delays the watermarks of both.
create or replace function _lane_lock_key(lane_id bigint)
returns bigint
language sql
stable
return lane_id # ('lane'::regclass::bigint << 31);
