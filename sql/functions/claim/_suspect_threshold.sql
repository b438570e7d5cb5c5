-- _suspect_threshold: returns the highest max_held of the suspects that the worker may not hold, or
-- null if the current claim has released no suspect.
--
-- Notes:  The value arises within the leasing statement. It is a setting, because RETURN QUERY
--         cannot also assign a variable.
create or replace function _suspect_threshold()
returns integer
language sql
volatile
return nullif(current_setting(_setting_name('held'), true), '')::integer;
