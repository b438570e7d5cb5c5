-- _clear_progress: undoes _record_progress.
create or replace function _clear_progress(queue_id bigint)
returns text
language sql
volatile
return set_config(_setting_name('progress') || '_' || queue_id::text, '', false);
