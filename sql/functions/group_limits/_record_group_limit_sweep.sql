-- _record_group_limit_sweep: sets _group_limits_swept_until, in whole seconds.
create or replace function _record_group_limit_sweep(until timestamptz)
returns text
language sql
volatile
return set_config(
  _setting_name('group_limits_swept'), floor(date_part('epoch', until))::bigint::text, false);
