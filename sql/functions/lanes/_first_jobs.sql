-- _first_jobs: returns the first n jobs of a lane in a range of run_at, in claim order.
--
-- Notes:  The planner inlines this function, so the caller's settings apply.
create or replace function _first_jobs(
  lane bigint,
  earliest timestamptz,
  latest timestamptz,
  n bigint
)
returns setof job
language sql
stable
as $$
  select * from job j
  where j.lane_id = lane and j.lane_id > 0 and j.run_at between earliest and latest
  order by j.run_at, j.id
  limit n
$$;
