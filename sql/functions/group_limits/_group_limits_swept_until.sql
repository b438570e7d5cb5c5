-- _group_limits_swept_until: returns where this session's last complete _sweep_group_limits ended,
-- or null if there was none.
create or replace function _group_limits_swept_until()
returns timestamptz
language sql
stable
return to_timestamp(nullif(current_setting(_setting_name('group_limits_swept'), true), '')::bigint);
