-- _maintenance_is_unfinished: returns whether this session's last maintenance of a queue left work.
create or replace function _maintenance_is_unfinished(queue_id bigint)
returns boolean
language sql
stable
return _next_maintenance_at(queue_id) < 0;
