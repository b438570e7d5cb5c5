-- _check_move: returns the ids of queues that can be moved to another shard together.
--
-- Locks:  as _lock_queue_table.
-- Raises: as _find_queue; JQ004 if the move would separate a queue from a dead-letter queue or
--         split a named limit, or if a pause has an end, which the move's own pause would replace.
-- Notes:  pgq router move calls the private functions of this folder as the owner of the schema.
--         The next release must keep them, because the previous package may run the move.
create or replace function _check_move(queues text[])
returns bigint[]
language plpgsql
volatile
set search_path from current
as $$
declare
  ids bigint[];
  split text;
begin
  perform _lock_queue_table();
  ids := array(select (_find_queue(u.name)).id from unnest(queues) u (name));
  if exists (select from queue_pause p where p.queue_id = any (ids) and p.until > _now()) then
    raise exception 'cannot move a queue during a pause that has an end'
      using errcode = 'JQ004', hint = 'Resume the queue, or pause it without an end.';
  end if;
  select format('queue "%s" has used the dead-letter queue "%s"', q.name, d.name) into split
  from queue q
  join queue d on d.id = q.dead_letter_queue_id and d.current
  where (q.id = any (ids)) <> (d.id = any (ids))
    and (q.current or q.id = any (ids) or exists (
      select from job j
      where j.lane_id between _first_lane(q.id) and _last_lane(q.id) and j.lane_id > 0
        and j.settings = q.version))
  limit 1;
  if found then
    raise exception 'cannot move a queue apart from its dead-letter queue'
      using errcode = 'JQ004', detail = split, hint = 'Move both queues together.';
  end if;
  -- On two shards, each copy of the limit would grant the whole amount.
  select format('queue "%s" also uses limit "%s"', q.name, n.name) into split
  from unnest(_limits_of_queues(ids)) n (name), _queues_of_limits(array[n.name]) q
  where q.id <> all (ids)
  order by n.name, q.name
  limit 1;
  if found then
    raise exception 'cannot move a queue apart from the other queues of its limit'
      using errcode = 'JQ004', detail = split,
        hint = 'Move all queues of the limit together. The view named_limits lists them.';
  end if;
  perform _begin_move();
  return ids;
end
$$;
