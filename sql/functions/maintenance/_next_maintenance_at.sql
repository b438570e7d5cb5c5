-- _next_maintenance_at: returns when this session should next maintain a queue, as Unix time. The
-- time is negated while work is left, and is 0 before the first maintenance.
--
-- Notes:  The value is a session setting, so the check accesses no table.
create or replace function _next_maintenance_at(queue_id bigint)
returns double precision
language sql
stable
return coalesce(nullif(
  current_setting(_setting_name('tended') || '_' || queue_id::text, true),
  ''), '0')::double precision;
