-- _set_started: returns the lowest token, from the given one, whose _has_started is `started`.
--
-- Notes:  A token cannot return to 0, because a worker may still hold an earlier one. It never
--         passes into the next epoch: after 4,095 resets in one epoch, the job counts as started.
--         A claim needs no call, because it adds 1 to the token.
create or replace function _set_started(token bigint, started boolean)
returns bigint
language sql
immutable
return case
  when started then token + (not _has_started(token))::integer
  when (token + 1048575) >> 32 = token >> 32 then (token + 1048575) & ~1048575
  else token
end;
