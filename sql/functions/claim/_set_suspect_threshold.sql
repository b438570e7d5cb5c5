-- _set_suspect_threshold: sets _suspect_threshold. Null clears it.
create or replace function _set_suspect_threshold(threshold integer)
returns text
language sql
volatile
return set_config(_setting_name('held'), coalesce(threshold::text, ''), true);
