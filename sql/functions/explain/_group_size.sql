-- _group_size: returns one row with the number of a group's live jobs, up to n, and how many of
-- those are running.
--
-- Notes:  It reads job_line backward, because the entries of finished jobs precede the others.
--         The planner inlines this function, so the caller's settings apply.
create or replace function _group_size(
  queue_id bigint,
  key text,
  n bigint,
  tail timestamptz,
  clock timestamptz
)
returns table (jobs bigint, running bigint)
language sql
stable
as $$
  select count(*), count(*) filter (where x.lease_until > clock)
  from (
    select h.lease_until from _holders_in_group(queue_id, key, tail) h
    union all
    (
      select null::timestamptz
      from job j
      where _queue_of(j.lane_id) = queue_id and j.group_key = key and j.turn <> _turn_holds_slot()
      order by j.turn desc, _group_position(j) desc, j.id desc
    )
    limit n
  ) x
$$;
