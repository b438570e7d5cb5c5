-- _is_moving: returns whether the transaction is part of a move between shards.
--
-- Notes:  _check_move writes the setting. It is no option of export_jobs, because the previous
--         package may run the move.
create or replace function _is_moving()
returns boolean
language sql
stable
return coalesce(current_setting(_setting_name('move'), true), '') <> '';
