-- _failover_is_checked: returns whether this session has called _handle_failover.
create or replace function _failover_is_checked()
returns boolean
language sql
stable
return (current_setting(_setting_name('timeline'), true) <> '') is true;
