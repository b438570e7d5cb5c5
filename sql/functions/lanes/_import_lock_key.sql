-- _import_lock_key: returns the advisory lock key with which an import stops a queue's heads.
--
-- Notes:  No lane has a negative id. Sweeps would recover jobs below a head, but not in order.
create or replace function _import_lock_key(queue_id bigint)
returns bigint
language sql
stable
return _lane_lock_key(-queue_id);
