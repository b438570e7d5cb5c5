-- _record_group_starts: counts the attempts that began at `clock` towards the rates of their
-- groups. `keys` has the group of each attempt.
--
-- Locks:  the previous rows of group_throttle (SKIP LOCKED). The caller holds the group locks.
-- Raises: nothing.
-- Notes:  Starts in the same hundredth of the interval share a bucket, and count until the last of
--         them stops counting. The buckets stay in ascending order if the clock is set back.
create or replace function _record_group_starts(target queue, keys text[], clock timestamptz)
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
  with started as materialized (
    select g.key, g.n, l.rate_interval, l.usage, t.counted_until, t.started_at, t.starts,
      coalesce(width_bucket(clock - l.rate_interval, t.started_at), 0) + 1 as first,
      cardinality(t.starts) as last,
      t.started_at[cardinality(t.starts)] >= date_bin(
        l.rate_interval / 100, clock, timestamptz '2000-01-01 00:00:00+00') as shared
    from (select k.key, count(*)::integer as n from unnest(keys) k (key) group by k.key) g
    cross join lateral _group_limits(target, g.key, clock) l
    left join lateral (select * from group_throttle x where x.ctid = l.usage offset 0) t on true
    where l.rate_limit is not null
  ), superseded as (
    delete from group_throttle t
    where t.ctid = any (array(
      select x.ctid from group_throttle x
      where x.ctid = any (array(select s.usage from started s))
      for update skip locked))
  )
  insert into group_throttle (queue_id, group_key, counted_until, started_at, starts)
  select target.id, s.key,
    greatest(clock + s.rate_interval, s.counted_until + interval '1 microsecond'),
    case when s.shared
      then s.started_at[s.first:s.last - 1] || greatest(clock, s.started_at[s.last])
      else s.started_at[s.first:] || clock end,
    case when s.shared then s.starts[s.first:s.last - 1] || (s.starts[s.last] + s.n)
      else s.starts[s.first:] || s.n end
  from started s;
end
$$;
