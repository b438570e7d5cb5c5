-- _sweep_is_done: returns whether this session has finished the maintenance of a queue in the
-- current second.
create or replace function _sweep_is_done(queue_id bigint, unix_time double precision)
returns boolean
language sql
stable
return floor(_next_maintenance_at(queue_id)) = _sweep_second(unix_time);
