-- _clear_unfinished_maintenance: makes _maintenance_is_unfinished false, and maintenance due.
create or replace function _clear_unfinished_maintenance(queue_id bigint)
returns text
language sql
volatile
return set_config(_setting_name('tended') || '_' || queue_id::text, '', false);
