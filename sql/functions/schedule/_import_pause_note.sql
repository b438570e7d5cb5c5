-- _import_pause_note: returns the last_error of a schedule that an import has paused.
create or replace function _import_pause_note()
returns text
language sql
immutable
return 'imported, and paused until it is resumed or declared';
