-- _locks_left: returns how many more group and limit locks a call that claims from several queues
-- may take, or null in other calls.
--
-- Notes:  The value is a setting, because the maintenance within the claims spends it too.
create or replace function _locks_left()
returns integer
language sql
volatile
return nullif(current_setting(_setting_name('locks_left'), true), '')::integer;
