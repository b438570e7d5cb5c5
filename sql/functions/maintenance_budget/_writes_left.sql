-- _writes_left: returns how many more jobs the current call may write; see _open_write_budget.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  A claim opens no budget for a plain queue. If the queue gets its first group or
--         dependency during that claim, the result is 1,000 until _reserve_writes sets a limit.
create or replace function _writes_left()
returns bigint
language sql
volatile
return greatest(0, coalesce(
  nullif(current_setting(_setting_name('write_limit'), true), '')::bigint - _job_writes(), 1000));
