-- _is_paused_by_import: returns whether a schedule is paused only because it is an imported copy.
--
-- Notes:  Unlike the pause of an administrator, this one ends with the next call of schedule. That
--         call would have started the schedule if the import had not created it.
create or replace function _is_paused_by_import(checked schedule)
returns boolean
language sql
immutable
return (checked.paused and checked.last_error = _import_pause_note()) is true;
