-- _serves_queue: returns whether any of the names and patterns matches a queue name.
--
-- Notes:  A pattern does not match the dead-letter queue of another queue that it matches, because
--         the handler that failed would consume its own dead letters.
create or replace function _serves_queue(queues text[], queue text)
returns boolean
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  return queue collate "C" = any (queues) or exists (
    select from unnest(queues collate "C") p
    where strpos(p, '*') > 0 and queue collate "C" like _like_pattern(p) escape '!'
      and not exists (
        select
        from (
          select s.name, s.current from queue s
          where s.dead_letter_queue_id = (
            select q.id from queue q where q.name = _serves_queue.queue collate "C" and q.current)
          offset 0
        ) s
        where s.current and s.name like _like_pattern(p) escape '!'));
end
$$;
