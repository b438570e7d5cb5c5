-- _claim_made_progress: returns whether this session has called _record_progress for a queue since
-- _clear_progress.
create or replace function _claim_made_progress(queue_id bigint)
returns boolean
language sql
stable
return (current_setting(_setting_name('progress') || '_' || queue_id::text, true) = 'on') is true;
