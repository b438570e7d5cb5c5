-- _sweep_locks_tried: returns how many sweep locks this transaction has tried to keep.
create or replace function _sweep_locks_tried()
returns integer
language sql
stable
return coalesce(length(current_setting(_setting_name('sweeps'), true)), 0);
