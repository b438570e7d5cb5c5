-- _unpark_failed_in: returns whether this session found all of a queue's deferred dependents locked
-- in the given second of Unix time.
create or replace function _unpark_failed_in(queue_id bigint, unix_second bigint)
returns boolean
language sql
volatile
return current_setting(_setting_name('unpark_tried') || '_' || queue_id::text, true)
  is not distinct from unix_second::text;
