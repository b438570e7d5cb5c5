-- stall_metrics: returns how long each kind of stall has lasted in each queue.
--
-- Notes:  A worker may call it, so it must return no payload, key or error text. It looks for
--         unknown tasks in the same jobs as _job_findings.
create or replace function stall_metrics()
returns table (queue text, kind text, duration interval)
language plpgsql
stable
security definer
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
begin
  return query
  with skipping as materialized (
    select s.queue, max(s.duration) as duration from _skipping_schedules(clock) s group by s.queue
  ), failing as materialized (
    select f.queue, max(f.duration) as duration from _slowly_failing_jobs(clock) f group by f.queue
  )
  select q.name collate "default", k.kind, coalesce(k.duration, '0')
  from queue q
  left join skipping s on s.queue = q.name collate "C"
  left join failing f on f.queue = q.name collate "C"
  cross join lateral (
    values
      ('failing', f.duration),
      ('group', greatest(
        (select g.duration from _group_stall(q, clock) g where not _is_paused(q.id, q.paused)),
        (select max(h.duration) from _held_groups(q, clock) h))),
      ('outage', (select o.duration from _outage(q, clock) o)),
      ('running', (select max(r.duration) from _long_running_jobs(q.id, clock) r)),
      ('schedule', s.duration),
      ('unknown_task', (
        select clock - min(j.enqueued_at)
        from _queue_lanes(q.id, clock) l
        cross join lateral (values (l.tail, clock), (clock, '294276-01-01Z')) r (earliest, latest)
        cross join _first_jobs(l.id, r.earliest, r.latest, _lane_sample_size()) j
        where j.lease_until is null and j.headers ? 'task'
          and (select * from _has_unknown_task(j.id, j.token, j.last_error, j.run_at, clock))))
  ) k (kind, duration)
  where q.current
  order by q.name, k.kind;
end
$$;

comment on function stall_metrics is $comment$
Returns how long each kind of stall has lasted in each queue, for a metrics exporter.

Each queue has a row for each `kind`. `duration` is 0 unless `doctor` reports that finding.

* `failing`: `failing jobs hold slots`. The longest time since such a job first failed.
* `group`: `backlog behind group` or `failing job holds group`. The longest time that they report.
* `outage`: `jobs keep failing`, in an outage. A lower bound of the time without a success.
* `running`: `long-running job`. The longest time for which such a job has run.
* `schedule`: `schedule skips ticks`. The longest time since such a schedule enqueued a job.
* `unknown_task`: `unknown task`. The time since the oldest such job was enqueued.

Example:
  select duration from pgq_sql.stall_metrics() where queue = 'emails' and kind = 'group';
  -- 00:00:00
$comment$;
