-- _unstarted_token: returns the lowest token, from the given one, of a job that has not started.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  A token cannot return to 0, because a worker may still hold an earlier one. It never
--         passes into the next epoch: after 4,095 such steps, the job counts as started.
create or replace function _unstarted_token(token bigint)
returns bigint
language sql
immutable
return case when (token + 1048575) >> 32 = token >> 32
  then (token + 1048575) & ~1048575 else token end;
