-- _record_failed_unpark: makes _unpark_failed_in true for a queue and second.
create or replace function _record_failed_unpark(queue_id bigint, unix_second bigint)
returns text
language sql
volatile
return set_config(_setting_name('unpark_tried') || '_' || queue_id::text, unix_second::text, false);
