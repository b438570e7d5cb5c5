-- _recent_starts: returns the buckets of a sliding window that still count at `clock`.
--
-- Notes:  Starts in the same hundredth of the window share a bucket, which bounds the arrays. They
--         count as long as the last of them.
--         The planner inlines this function.
create or replace function _recent_starts(
  times timestamptz[],
  counts bigint[],
  span interval,
  clock timestamptz
)
returns table (at timestamptz, n bigint)
language sql
stable
as $$
  select max(c.at), sum(c.n)::bigint
  from unnest(times, counts) c (at, n)
  where c.at > clock - span
  group by date_bin(span / 100, c.at, timestamptz '2000-01-01 00:00:00+00')
$$;
