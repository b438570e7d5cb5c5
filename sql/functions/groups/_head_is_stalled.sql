-- _head_is_stalled: returns whether an unclaimed job of a group has been a lane's head for a
-- second.
--
-- Notes:  A runnable job would have been claimed by then, so this suggests a backlog to park.
create or replace function _head_is_stalled(queue_id bigint, clock timestamptz)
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
  return exists (
    select
    from lane l
    cross join _watermark(l.id) m
    where l.id between _first_lane(_head_is_stalled.queue_id)
      and _last_lane(_head_is_stalled.queue_id)
      and exists (
        select from job j
        where j.id = m.head_id and j.group_key is not null and j.lease_until is null
        offset 0)
      and exists (
        select from mark k
        where k.lane_id = l.id
          and (k.head, k.head_id) = (m.head, m.head_id)
          and k.made_at < clock - interval '1 second'
        offset 0));
end
$$;
