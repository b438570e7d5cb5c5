-- _matching_queues: returns the current queues that match a name or pattern, ordered by name.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  No name contains ~, which sorts last. The planner inlines this function, so the caller's
--         settings apply.
create or replace function _matching_queues(pattern text)
returns setof queue
language sql
stable
as $$
  select *
  from queue q
  where q.current
    and q.name >= split_part(pattern, '*', 1) collate "C"
    and q.name <= replace(pattern, '*', '~') collate "C"
    and q.name like _like_pattern(pattern) collate "C" escape '!'
  order by q.name
  offset 0
$$;
