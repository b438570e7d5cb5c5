-- _has_parked_jobs: returns one row, which is true if jobs of a group are parked for a slot.
--
-- Notes:  It reads backward, because the entries of finished jobs precede the others.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _has_parked_jobs(queue_id bigint, key text)
returns setof boolean
language sql
stable
as $$
  select exists (
    select from job j
    where _queue_of(j.lane_id) = queue_id and j.group_key = key and j.turn = _turn_parked_group()
    order by _group_position(j) desc, j.id desc
    offset 0)
$$;
