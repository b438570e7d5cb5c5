-- _serves_queue: returns whether any of the names and patterns matches a queue name.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _serves_queue(queues text[], queue text)
returns boolean
language plpgsql
immutable
set search_path from current
as $$
begin
  return queue collate "C" = any (queues) or exists (
    select from unnest(queues collate "C") p
    where strpos(p, '*') > 0 and queue collate "C" like _like_pattern(p) escape '!');
end
$$;
