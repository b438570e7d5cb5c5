-- _maintenance_is_due: returns whether this session's next maintenance of a queue is due.
--
-- Notes:  Maintenance is due unless its time lies within the next interval. A later time means that
--         the clock was set back. Unlike BETWEEN, width_bucket evaluates its operand once.
create or replace function _maintenance_is_due(queue_id bigint, clock timestamptz)
returns boolean
language sql
stable
return width_bucket(
  _next_maintenance_at(queue_id) - date_part('epoch', clock), 0, _maintenance_interval(), 1) <> 1;
