-- _is_paused: returns whether a queue is paused now, given its id and its column `paused`.
create or replace function _is_paused(queue_id bigint, paused boolean)
returns boolean
language sql
stable
return paused and _pause_end(queue_id) > _now();
