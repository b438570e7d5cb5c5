-- _set_next_maintenance: sets the time that _next_maintenance_at returns.
--
-- Notes:  The caller sets extra_float_digits, so that the stored text is exact.
create or replace function _set_next_maintenance(queue_id bigint, unix_time double precision)
returns text
language sql
volatile
return set_config(_setting_name('tended') || '_' || queue_id::text, unix_time::text, false);
