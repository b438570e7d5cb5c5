-- _record_maintenance_failure: records when the maintenance of a queue failed in this session.
create or replace function _record_maintenance_failure(queue_id bigint, clock timestamptz)
returns text
language sql
volatile
return set_config(
  _setting_name('failed_' || queue_id::text), extract(epoch from clock)::text, false);
