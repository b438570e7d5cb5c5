-- _job_findings: returns doctor's findings about blocked groups, failing outboxes, unknown tasks
-- and failing jobs and steps.
--
-- Notes:  Reads 1,000 blocking jobs per queue and 1,000 jobs behind them. In each lane it reads the
--         first due jobs and the first scheduled ones, where retried jobs wait. A retry
--         that is due joins the end of a backlog, so it also reads the last 100 jobs of that.
--         The findings name a job instead of quoting its error, which can contain a payload.
create or replace function _job_findings()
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
  select 'warning', 'blocked group', format('queue "%s"', q.name),
    case when w.jobs = 0 then '1000 or more dead jobs block their groups'
      else format('%s%s jobs wait behind dead jobs that block their groups, such as job %s',
        w.jobs, case when w.jobs = 1000 then ' or more' end, w.blocker)
    end,
    format('Call redrive or discard_dead for each dead job, or unblock_group. To list them, run: '
      'select * from %I.blocked_groups() where queue = %L;', current_schema(), q.name)
  from queue q
  cross join lateral (
    select array_agg(d.id) as ids, array_agg(d.group_key) as keys
    from (
      select x.id, x.group_key from dead_job x where x.queue_id = q.id and x.blocks limit 1000
    ) d
  ) b
  cross join lateral (
    select count(*) as jobs, min(s.id) as blocker
    from (
      select g.id
      from (select min(u.id) as id, u.key from unnest(b.ids, b.keys) u (id, key) group by u.key) g
      cross join lateral (
        select from job j
        where _queue_of(j.lane_id) = q.id and j.group_key = g.key and j.turn <> _turn_holds_slot()
        union all
        select from _holders_in_group(q.id, g.key, '-infinity') h where h.lease_until is null
        limit 1000
      ) behind
      limit 1000
    ) s
  ) w
  where q.current and (w.jobs > 0 or cardinality(b.ids) = 1000)
  order by q.name;

  return query
  with seen as materialized (
    select j.lane_id, q.name, j.id, j.run_at, j.lease_until, j.last_error is not null as has_error,
      _failed_runs(j.id, j.attempt, j.last_error) as failures,
      case when j.token > 0 and j.lease_until is null and j.headers ? 'task'
        and (select * from _has_unknown_task(j.id, j.token, j.last_error, j.run_at, clock))
        then left(j.headers ->> 'task', 200)
      end as task,
      _is_outbox_job(j.max_attempts, j.headers) and j.attempt >= _failure_threshold() as undelivered
    from queue q
    cross join _queue_lanes(q.id, clock) l
    cross join lateral (
      values (l.tail, clock), (clock + interval '1 microsecond', '294276-01-01Z')
    ) r (earliest, latest)
    cross join _first_jobs(l.id, r.earliest, r.latest, _lane_sample_size()) j
    where q.current
  ), attempted as (
    select s.lane_id, s.id, s.failures, s.lease_until from seen s where s.failures > 0
    union all
    select backlog.lane_id, j.*
    from (
      select s.lane_id, max(s.run_at) as run_at from seen s where s.run_at <= clock
      group by s.lane_id having count(*) = _lane_sample_size()
    ) backlog
    cross join lateral (
      select r.id, _failed_runs(r.id, r.attempt, r.last_error) as failures, r.lease_until
      from job r
      where r.lane_id = backlog.lane_id and r.lane_id > 0
        and r.run_at between backlog.run_at and clock
      order by r.run_at desc, r.id desc
      limit 100
    ) j
    where j.failures > 0
  )
  (select 'warning', case when s.task is null then 'outbox fails' else 'unknown task' end,
    format('queue "%s"', s.name),
    case when s.task is null
      then format('%s or more deliveries keep failing, such as job %s', count(*), min(s.id))
      else format('a worker does not know the task "%s" of %s or more jobs, such as job %s',
        s.task, count(*), min(s.id))
    end,
    case when s.task is null
      then format('Check that the target is up and has the queue and grants. To read the error, '
        'run: select last_error from %I.get_job(%s);', current_schema(), min(s.id))
      else 'Start a worker that imports the module of the task, or cancel the jobs. '
        || _listing_hint(jsonb_build_object('queue', s.name, 'task', s.task))
    end
  from seen s
  where s.task is not null or s.undelivered
  group by s.name, s.task
  order by s.name, s.task)
  union all
  select * from _retry_findings(array(
    select a.id from attempted a where a.failures >= _failure_threshold()
    union all
    -- For jobs with fewer failures, the finding needs only an example. A job that has failed can
    -- have reached a wait since then.
    select (
      select u.id from unnest(l.ids) u (id) where _substate(u.id, clock) = 'retrying' limit 1)
    from (
      select array_agg(a.id order by a.id desc) as ids
      from attempted a where a.lease_until is null group by a.lane_id
    ) l))
  union all
  select * from _step_findings(array(select s.id from seen s where s.has_error));
end
$$;
