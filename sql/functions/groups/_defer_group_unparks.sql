-- _defer_group_unparks: records up to n groups that have both parked jobs and a free slot.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  _retry_unparks processes the records. Such groups arise when alter_queue raises
--         group_limit; sweep also checks for them as a safeguard. The recursive query skips from
--         group to group in the index job_line.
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
