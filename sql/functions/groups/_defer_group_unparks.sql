-- _defer_group_unparks: writes down which groups of a queue have a free place while jobs wait for one, at
-- most n, so that _retry_unparks lets them go.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  For groups whose limit was raised (alter_queue). Else there should be none: then it is
--         for what a mistake has left. Steps from group to group by their index.
create or replace function _defer_group_unparks(target queue, n bigint default null)
returns void
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
begin
  insert into passed_over (queue_id, group_key)
  with recursive group_keys (key) as (
    (
      select j.group_key
      from job j
      where _queue_of(j.lane_id) = target.id
        and j.group_key is not null
        and j.turn <> _turn_holds_slot()
      order by j.group_key
      limit 1
    )
    union all
    select (
      select j.group_key
      from job j
      where _queue_of(j.lane_id) = target.id
        and j.group_key > l.key
        and j.turn <> _turn_holds_slot()
      order by j.group_key
      limit 1
    )
    from group_keys l
    where l.key is not null
  )
  select target.id, l.key
  from group_keys l
  where exists (
      select from job j
      where _queue_of(j.lane_id) = target.id
        and j.group_key = l.key
        and j.turn = _turn_parked_group()
      offset 0)
    and _free_slots(target, l.key) > 0
  limit n;
end
$$;

comment on function _defer_group_unparks is
  'Writes down which groups have a free place while jobs wait for one. Private.';
