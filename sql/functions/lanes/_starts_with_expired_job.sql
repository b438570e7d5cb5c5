-- _starts_with_expired_job: returns whether the first unclaimed job of any lane of a queue has
-- expired.
--
-- Notes:  The planner settings are those of _run_claim.
create or replace function _starts_with_expired_job(queue_id bigint, clock timestamptz)
returns boolean
language plpgsql
stable
set search_path from current
as $$
begin
  return exists (
    select
    from lane l
    left join _watermark(l.id) m on m.head <= clock
    cross join lateral (
      select j.expires_at
      from job j
      where j.lane_id = l.id
        and j.lane_id > 0
        and (j.run_at, j.id) >= (coalesce(m.head, '-infinity'), coalesce(m.head_id, 0))
        and j.run_at <= clock
        and j.lease_until is null
      order by j.run_at, j.id
      limit 1
    ) first_job
    where l.id between _first_lane(queue_id) and _last_lane(queue_id)
      and first_job.expires_at <= clock);
end
$$;
