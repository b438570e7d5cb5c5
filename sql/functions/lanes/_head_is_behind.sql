-- _head_is_behind: returns whether this claim's maintenance left a head within a run of expired
-- jobs.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  The claim then returns no jobs, because its scan would read the rest of the run.
--         _maintain_queue clears the setting, and _advance_watermarks sets it.
create or replace function _head_is_behind()
returns boolean
language sql
stable
return current_setting(_setting_name('behind'), true) is not distinct from 'on';
