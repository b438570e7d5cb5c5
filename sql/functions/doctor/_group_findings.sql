-- _group_findings: returns doctor's findings about groups that are paused without end, or have more
-- jobs than their rate allows in an hour.
create or replace function _group_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  max_counted constant integer := 10000;
  target queue;
  tail timestamptz;
begin
  for target in
    select q.* from queue q, _has_group_limits(q.id) g (limited)
    where q.current and g.limited
    order by q.name
  loop
    tail := _queue_tail(target.id, clock);
    return query
    -- Find how long the first job has waited in each group that is paused without end, or has a
    -- rate and is not paused. A pause with an end needs no finding.
    with waiting as materialized (
      select g.key, l.paused_until, l.rate_limit, l.rate_interval, clock - b.since as waited
      from _waiting_groups(target.id, clock) g (key)
      cross join lateral _group_limits(target, g.key, clock) l
      cross join lateral (
        select min(j.since) as since
        from _group_backlog(target.id, g.key, 1, tail, clock) j
        where l.paused_until = 'infinity' or l.paused_until is null and l.rate_limit is not null
      ) b
      where b.since is not null
    )
    -- One finding for the queue names the paused group that has waited longest.
    (select 'info', 'paused group', format('queue "%s"', target.name),
      format('group "%s" is paused without end, and a job has waited for %s%s',
        left(w.key, 200), date_trunc('second', w.waited),
        case when count(*) over () > 1
          then format('; jobs wait in %s or more such groups', count(*) over ()) end),
      format('The view group_settings lists the paused groups. Cancel any jobs that must not run. '
        'If the reason for the pause has ended, run: select %I.resume_group(%L, %L);',
        current_schema(), target.name, w.key)
    from waiting w
    where w.paused_until = 'infinity' and w.waited > interval '5 minutes'
    order by w.waited desc, w.key
    limit 1)
    union all
    -- Counting a backlog is expensive, so only the 10 groups that have waited longest are examined.
    (select 'warning', 'group backlog', format('queue "%s"', target.name),
      format('group "%s" has %s%s jobs waiting at a rate of %s per %s, the first for %s',
        left(w.key, 200), b.jobs, case when b.jobs = max_counted then ' or more' end, w.rate_limit,
        w.rate_interval, date_trunc('second', w.waited)),
      'Raise the group''s rate with set_group_limits, or enqueue fewer jobs for it.'
    from (
      select x.*, greatest(x.rate_interval, interval '1 hour') as period
      from waiting x
      where x.paused_until is null
      order by x.waited desc, x.key
      limit 10
    ) w
    cross join lateral (
      select count(*) as jobs
      from (
        select from _group_backlog(target.id, w.key, max_counted, tail, clock) limit max_counted
      ) j
    ) b
    -- The backlog exceeds what the rate allows in an hour, or in a longer rate_interval. At a high
    -- rate, a count that stopped at its bound cannot show that, so the age of the first job
    -- decides.
    where b.jobs * extract(epoch from w.rate_interval) > w.rate_limit * extract(epoch from w.period)
      or b.jobs = max_counted and w.waited > w.period
    order by w.waited desc, w.key);
  end loop;
end
$$;
