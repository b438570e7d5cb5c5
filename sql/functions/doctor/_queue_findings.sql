-- _queue_findings: returns doctor's findings about open producers, unswept leases and backlogs.
create or replace function _queue_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
volatile
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
#variable_conflict use_column
declare
  clock constant timestamptz := _now();
  max_counted constant integer := 1000;
begin
  -- 1. Open producers. A lane's tail watermark stops at its oldest job or at an open producer. If
  -- the tail is a minute old and no job is there, report the sessions that hold the lane's lock.
  return query
  select 'warning', 'open producer', format('queue "%s"', q.name),
    format('priority %s, since %s, pids %s', _priority_of(l.id), m.tail, p.pids),
    'A transaction that enqueued jobs is still open. It delays those jobs and slows down sweeps.'
  from (select distinct i.id from lane i) l
  join queue q on q.id = _queue_of(l.id) and q.current
  cross join _watermark(l.id) m
  left join lateral (
    select j.id from job j
    where j.lane_id = l.id and j.lane_id > 0 and j.run_at <= m.tail
    limit 1
  ) j on true
  cross join lateral (
    select array_to_string(array_agg(distinct k.pid), ', ') as pids
    from pg_locks k
    where k.locktype = 'advisory'
      and k.objsubid = 1
      and k.mode = 'ShareLock'
      -- pg_locks splits a bigint key into two columns. Lane 0 stands for all lanes.
      and (k.classid::bigint << 32) | k.objid::bigint in (_lane_lock_key(l.id), _lane_lock_key(0))
      and k.database = (select d.oid from pg_database d where d.datname = current_database())
  ) p
  where m.tail < least(m.head, clock - interval '1 minute')
    and j.id is null
    and p.pids is not null;

  -- 2. Expired leases and backlogs. One scan of the first due jobs of each lane finds both.
  return query
  with late as materialized (
    select q.id, q.name, _is_paused(q.id, q.paused) as paused, due.*
    from queue q
    cross join lateral (
      select min(x.lease_until) as lease_until, sum(x.ready)::bigint as ready,
        max(x.total) < max_counted as exact, clock - min(x.since) as oldest_ready
      from _queue_lanes(q.id, clock) l
      cross join lateral (
        select count(*) as total, min(j.lease_until) as lease_until,
          count(*) filter (where j.since <= clock) as ready, min(j.since) as since
        from (
          -- A job with a lease counts as ready from the end of that lease.
          select r.lease_until, coalesce(r.lease_until, r.run_at) as since
          from _first_jobs(l.id, l.tail, clock, max_counted) r
        ) j
      ) x
    ) due
    where q.current and due.oldest_ready > interval '1 minute'
  )
  (select 'error', 'nobody sweeps', format('queue "%s"', q.name),
    format('a lease expired at %s', q.lease_until),
    format('Start a worker with sweeps on. Or, under READ COMMITTED, claim from the queue or every '
      'minute run: select %I.sweep();', current_schema())
  from late q
  where q.lease_until < clock - interval '1 minute'
  order by q.name)
  union all
  (select case when q.paused then 'info' else 'warning' end,
    case when q.paused then 'paused with jobs waiting' else 'backlog' end,
    format('queue "%s"', q.name),
    format('%s ready%s, the first for %s%s', s.ready, case when not s.exact then ' or more' end,
      date_trunc('second', s.oldest_ready), case when not q.paused then a.cause end),
    case when q.paused
      then format('A pause can protect the jobs during an outage or a move between shards. If its '
        'reason has ended, run: select %I.resume_queue(%L);', current_schema(), q.name)
      else coalesce(a.hint,
        'Check that workers are running, add workers, or claim larger batches.') end
  from late q
  cross join lateral (select * from _has_group_limits(q.id) offset 0) g (limited)
  -- The scan counts the jobs of held groups as ready. queue_stats omits them but scans again, so
  -- only a queue with group limits calls it.
  cross join lateral (
    select q.ready, q.exact, q.oldest_ready where not g.limited
    union all
    select x.ready, x.exact, x.oldest_ready
    from queue_stats(q.name, max_counted) x where g.limited
    offset 0
  ) s
  cross join lateral (
    select * from _backlog_advice(q.id, clock) where s.oldest_ready > interval '5 minutes' offset 0
  ) a
  order by q.name);
end
$$;
