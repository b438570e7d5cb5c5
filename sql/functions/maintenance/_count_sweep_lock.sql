-- _count_sweep_lock: adds one to _sweep_locks_tried.
create or replace function _count_sweep_lock()
returns text
language sql
volatile
return set_config(_setting_name('sweeps'), repeat('|', _sweep_locks_tried() + 1), true);
