-- _is_held_back: returns true only if a new job must wait for the end of its queue's pause, or for
-- its group.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _is_held_back(target queue, group_key text)
returns boolean
language sql
stable
return _is_paused(target.id, target.paused)
  or group_key is not null and _group_is_blocked(target.id, group_key);
