-- _worker_findings: returns doctor's findings about workers and about max_backlog.
--
-- Locks:  as _no_idle_consumer.
-- Notes:  A dead-letter queue often has no worker by design. A long job alone is not a stall: other
--         jobs must be waiting for the worker. Only the time up to its last report counts, because
--         reports can be an hour apart.
create or replace function _worker_findings()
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
  served constant text[] := array(
    select distinct unnest(w.queues) from workers w where w.state in ('live', 'stalled'));
begin
  return query
  with waiting as materialized (
    select q as target, q.id, q.name, b.waited, p.grace
    from queue q
    cross join lateral (
      select case when (select * from _has_group_limits(q.id))
        then (_backlog(q.id, 1, clock)).oldest_ready
        else (select clock - min(r.since) from _ready_jobs(q.id, 1, clock) r) end
      offset 0
    ) b (waited)
    cross join lateral (
      select interval '1 minute' + case when q.rate_limit is null then '0' else q.rate_interval end
    ) p (grace)
    where q.current and not _is_paused(q.id, q.paused) and b.waited is not null
  ), unserved as materialized (
    -- A consumer that does not report leaves no trace while it waits for a rate limit. If the
    -- queue's workers did report, their end is known without that wait.
    select d.target, d.id, d.name, d.waited,
      case when d.grace > '1 minute'
        and exists (select from worker_report r where _serves_queue(r.queues, d.name))
        then interval '1 minute' else d.grace end as grace
    from waiting d
    where not (served <> '{}' and _serves_queue(served, d.name))
  )
  (select 'warning', 'no live worker', format('queue "%s"', d.name),
    format('a job has been ready for %s', date_trunc('second', d.waited)),
    'Start a worker for the queue, or check the queue names of the running workers.'
  from unserved d
  cross join lateral (
    select max(case when r.stopped then r.last_seen_at else r.silent_at end) as at,
      array_agg(r.worker) filter (where not r.stopped) as silent
    from worker_report r
    where (r.stopped or r.silent_at < clock)
      and r.last_seen_at < clock - d.grace
      and _serves_queue(r.queues, d.name)
  ) ended
  -- CASE makes the cheap tests first, and tries the idle lock only if it has to.
  where case
    -- The recovery of a job restarts its wait, so the job of a silent worker counts at once.
    when d.waited <= d.grace and (ended.silent is null or not exists (
      select from _queue_lanes(d.id, clock) l, _first_jobs(l.id, l.tail, clock, 1) j
      where coalesce(j.worker, (
        select e.worker from job_error e where e.job_id = j.id order by e.number desc limit 1)
      ) = any (ended.silent))) then false
    when exists (select from queue o where o.dead_letter_queue_id = d.id and o.current) then false
    when (
      select *
      from _has_evidence_of_claims(d.target, clock - d.grace, clock, ended.at, ended.silent)
    ) then false
    else _no_idle_consumer(d.id)
  end
  order by d.name)
  union all
  (select 'warning', case w.state when 'silent' then 'silent worker' else 'stalled worker' end,
    format('worker "%s"', w.worker),
    case w.state
      when 'stalled' then w.problem
      when 'silent' then format('no report for %s', date_trunc('second', clock - w.last_seen_at))
      else format('no job finished for %s while others are ready',
        date_trunc('second', w.last_seen_at - w.busy_since))
    end,
    case w.state
      when 'silent' then 'Check whether the process was killed, is frozen or cannot connect.'
      else 'Check its handlers and their timeouts, and restart the worker if they are blocked.'
    end
  from workers w
  join worker_report r on r.instance = w.instance
  where case w.state
    when 'stalled' then true
    when 'silent' then r.silent_at > clock - interval '15 minutes'
    when 'live' then w.busy_since < w.last_seen_at - interval '15 minutes'
      and exists (
        select from waiting d where d.waited > d.grace and _serves_queue(w.queues, d.name))
  end
  order by w.worker);

  return query
  select 'warning', 'backlog above threshold', format('queue "%s"', q.name),
    format('more than %s ready, the first for %s%s',
      o.value, date_trunc('second', b.oldest_ready), a.cause),
    coalesce(a.hint, 'Add workers, or raise max_backlog with alter_queue.')
  from (select * from queue_option i where i.name = 'max_backlog' offset 0) o
  join queue q on q.id = o.queue_id and q.current
  cross join lateral _backlog(q.id, o.value::integer + 1, clock) b
  cross join lateral (
    select * from _backlog_advice(q.id, clock) where b.backlog > o.value::integer offset 0) a
  order by q.name;
end
$$;
