-- _queue_findings: returns doctor's findings about open producers, unswept leases and backlogs.
--
-- Locks:  none.
-- Raises: nothing.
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
begin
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
      and (k.classid::bigint << 32) | k.objid::bigint in (_lane_lock_key(l.id), _lane_lock_key(0))
      and k.database = (select d.oid from pg_database d where d.datname = current_database())
  ) p
  where m.tail < least(m.head, clock - interval '1 minute')
    and j.id is null
    and p.pids is not null;

  return query
  select 'error', 'nobody sweeps', format('queue "%s"', q.name),
    format('a lease expired at %s', x.lease_until),
    'Run a Python worker with sweeps on, claim from the queue under READ COMMITTED, or call '
    'sweep() every minute.'
  from queue q
  cross join lateral (
    select min(y.lease_until) as lease_until
    from (
      select j.lease_until
      from lane l
      left join _watermark(l.id) m on true
      cross join lateral (
        select r.lease_until from job r
        where r.lane_id = l.id
          and r.lane_id > 0
          and r.run_at between coalesce(m.tail, '-infinity') and clock
        order by r.run_at, r.id
        limit 1000
      ) j
      where l.id between _first_lane(q.id) and _last_lane(q.id)
    ) y
    where y.lease_until < clock - interval '1 minute'
  ) x
  where q.current and x.lease_until is not null;

  return query
  select case when s.paused then 'info' else 'warning' end,
    case when s.paused then 'paused with jobs waiting' else 'backlog' end,
    format('queue "%s"', q.name),
    format('%s ready%s, the first for %s', s.ready, case when not s.exact then ' or more' end,
      date_trunc('second', s.oldest_ready)),
    case when s.paused then 'Call resume_queue to continue processing.'
      else _backlog_hint(q.id,
        'Check that workers are running, add workers, or claim larger batches.') end
  from queue q
  cross join lateral queue_stats(q.name, 1000) s
  where q.current and s.oldest_ready > interval '5 minutes';
end
$$;
