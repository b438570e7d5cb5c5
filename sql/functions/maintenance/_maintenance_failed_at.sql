-- _maintenance_failed_at: returns when the maintenance of a queue last failed in this session, or
-- null if it has not.
create or replace function _maintenance_failed_at(queue_id bigint)
returns timestamptz
language sql
stable
return to_timestamp(
  nullif(current_setting(_setting_name('failed_' || queue_id::text), true), '')::double precision);
