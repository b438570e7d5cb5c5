-- _import_lines_read: returns how many lines of an unfinished import this transaction has read.
create or replace function _import_lines_read()
returns bigint
language sql
stable
return coalesce(nullif(current_setting(_setting_name('import'), true), '')::bigint, 0);
