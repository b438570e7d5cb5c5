-- _first_parked: returns the n parked jobs of a tenant that should start first, in that order.
--
-- Notes:  It merges the oldest jobs with those that have a hint, and passes up to 100 hints that no
--         longer apply. Expired jobs stay parked until a sweep dead-letters them.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _first_parked(queue_id bigint, key text, n bigint, clock timestamptz)
returns table (id bigint, lane_id bigint, group_position timestamptz)
language sql
stable
as $$
  (
    select w.id, w.lane_id, w.group_position
    from _waiting_in_group(queue_id, key, _turn_parked_group(), null, 'infinity') w
    where w.expires_at is null or w.expires_at > clock
    limit n
  )
  union
  (
    select r.job_id, r.lane_id, r.group_position
    from (
      select * from parked_rank p
      where p.queue_id = _first_parked.queue_id and p.group_key = key
      order by p.lane_id desc, p.group_position, p.job_id
      limit n + 100
    ) r
    cross join lateral (
      select j.turn, j.lane_id, j.resume_at, j.expires_at, j.group_key
      from job j where j.id = r.job_id
      offset 0
    ) j
    where (j.turn, j.lane_id, j.resume_at, j.group_key)
        = (_turn_parked_group(), r.lane_id, r.group_position, r.group_key)
      and (j.expires_at is null or j.expires_at > clock)
    limit n
  )
  order by lane_id desc, group_position, id
  limit n
$$;
