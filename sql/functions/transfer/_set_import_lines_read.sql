-- _set_import_lines_read: sets the result of _import_lines_read.
create or replace function _set_import_lines_read(n bigint)
returns text
language sql
volatile
return set_config(_setting_name('import'), n::text, true);
