-- _record_expiry_check: sets the time that _expiry_checked_at returns, in whole seconds.
create or replace function _record_expiry_check(queue_id bigint, clock timestamptz)
returns text
language sql
volatile
return set_config(_setting_name('expiry') || '_' || queue_id::text,
  floor(date_part('epoch', clock))::bigint::text, false);
