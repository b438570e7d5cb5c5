-- _group_stall: returns one row if a backlog of a queue waits for the slots of groups. key is the
-- group with most of these jobs.
--
-- Notes:  The planner inlines this function, so the caller's settings apply.
create or replace function _group_stall(target queue, clock timestamptz)
returns table (key text, jobs bigint, duration interval)
language sql
stable
as $$
  select (array_agg(g.key order by g.jobs desc, g.key collate "C"))[1],
    sum(g.jobs)::bigint, clock - min(g.since)
  from (
    select min(o.value::integer) as max_backlog
    from queue_option o where o.queue_id = (target).id and o.name = 'max_backlog'
  ) o
  cross join _parked_groups(target, least(greatest(o.max_backlog, 1000), 100000), clock) g
  having sum(g.jobs) > min(o.max_backlog)
    or sum(g.jobs) >= 100 and min(g.since) < clock - interval '5 minutes'
$$;
