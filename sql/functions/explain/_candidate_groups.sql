-- _candidate_groups: returns the keys of the groups that may be the largest of a queue, most likely
-- first, and whether these are all its groups.
--
-- Notes:  No index orders groups by size, so it combines the first keys of the queue with the 100
--         most frequent groups of each of two samples.
create or replace function _candidate_groups(queue_id bigint, tail timestamptz)
returns table (keys text[], complete boolean)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  scan_limit constant integer := 1000;
  pages constant bigint := pg_relation_size('job') / current_setting('block_size')::integer;
begin
  -- 1. List the first keys of job_line and of job_place, reading one entry per group. A key beyond
  -- scan_limit shows that the list is incomplete.
  with recursive line_keys (key, idx) as (
    select '' collate "C", 0
    union all
    select x.group_key, l.idx + 1
    from line_keys l
    cross join lateral (
      select j.group_key from job j
      where _queue_of(j.lane_id) = queue_id and j.group_key > l.key
        and j.turn <> _turn_holds_slot()
      order by j.group_key
      limit 1
    ) x
    where l.idx <= scan_limit
  ), holder_keys (key, idx) as (
    select '' collate "C", 0
    union all
    select x.group_key, h.idx + 1
    from holder_keys h
    cross join lateral (
      select j.group_key from job j
      where _queue_of(j.lane_id) = queue_id and j.group_key > h.key
        and j.turn = _turn_holds_slot() and j.run_at >= tail
      order by j.group_key
      limit 1
    ) x
    where h.idx <= scan_limit
  )
  select array_agg(v.key), max(v.idx) <= scan_limit into keys, complete
  from (select * from line_keys union all select * from holder_keys) v
  where v.idx > 0;
  if keys is null then
    return query select '{}'::text[], true;
    return;
  end if;

  -- 2. Add the samples, and rank the keys by their count in the sample of pages, and then by their
  -- count at the ends of the lanes.
  return query
  select array_agg(g.key collate "default" order by g.sampled desc, g.at_end desc, g.key), complete
  from (
    select c.key, sum(c.sampled) as sampled, sum(c.at_end) as at_end
    from (
      select u.key collate "C", 0, 0 from unnest(keys) u (key)
      union all
      (
        -- About 500 pages of the table show a large group wherever its key and its jobs sort. A
        -- table of up to 8,000 pages, or about 100,000 jobs, is read whole. The fixed seed makes
        -- repeated calls agree.
        select j.group_key, count(*), 0
        from job j
          tablesample system (case when pages <= 8000 then 100 else 100.0 * 500 / pages end)
          repeatable (0)
        where _queue_of(j.lane_id) = queue_id and j.group_key is not null
        group by 1 order by 2 desc, 1
        limit 100
      )
      union all
      (
        -- Parked jobs sort last in their lane. The ends of the lanes therefore show a parked
        -- backlog even if other queues fill the table.
        select e.group_key, 0, count(*)
        from (
          select last.group_key
          from (
            select distinct i.id from lane i
            where i.id between _first_lane(queue_id) and _last_lane(queue_id)
          ) l
          cross join lateral (
            select j.group_key from job j
            where j.lane_id = l.id and j.lane_id > 0 and j.run_at >= tail
            order by j.run_at desc, j.id desc
            limit scan_limit
          ) last
          limit 10 * scan_limit
        ) e
        where e.group_key is not null
        group by 1 order by 3 desc, 1
        limit 100
      )
    ) c (key, sampled, at_end)
    group by c.key
  ) g;
end
$$;
