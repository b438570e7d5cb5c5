-- _outage: returns one row if a queue's jobs are failing and its workers report no success.
-- `duration` is a lower bound of the time without a success.
--
-- Notes:  It examines the same jobs as _job_findings. The series has no older success than a day,
--         so jobs that began to fail before then do not count.
create or replace function _outage(target queue, clock timestamptz)
returns table (jobs bigint, example bigint, duration interval)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set jit = off
as $$
declare
  latest_start constant timestamptz := clock - interval '30 seconds';
  failing record;
  reported_until timestamptz;
  success_at timestamptz;
  reported record;
begin
  -- Without workers no success is reported. The last condition saves the scan in a queue that is
  -- busy and healthy.
  if not exists (select from worker_report) or _is_paused(target.id, target.paused) or exists (
    select from queue_minute m
    where m.minute = date_bin('1 minute', clock, 'epoch') and m.queue_id = target.id
      and m.completed_at > latest_start)
  then
    return;
  end if;

  -- 1. Find the failing jobs, when each failed first and last, and the sequence that it holds.
  select array_agg(j.id) as ids, array_agg(f.first_at) as first_at, array_agg(f.last_at) as last_at,
    array_agg(j.group_key) as keys, min(f.first_at) as since
  into failing
  from _queue_lanes(target.id, clock) l
  cross join lateral (
    select s.id from _first_jobs(l.id, l.tail, clock, _lane_sample_size()) s where s.token > 0
    union
    select s.id from _first_jobs(l.id, clock, '294276-01-01Z', _lane_sample_size()) s
    where s.token > 0
    union
    select s.id
    from (
      select r.id, r.token from job r
      where r.lane_id = l.id and r.lane_id > 0 and r.run_at between l.tail and clock
      order by r.run_at desc, r.id desc
      limit 100
    ) s
    where s.token > 0
  ) seen
  cross join lateral (
    select x.id, case when x.turn = _turn_holds_slot() then x.group_key end as group_key,
      _failed_runs(x.id, x.attempt, x.last_error) - (x.lease_until is not null)::integer as failures
    from job x
    where x.id = seen.id and x.last_error is not null
      -- The jobs of an outbox have their own finding.
      and not _is_outbox_job(x.max_attempts, x.headers)
      -- A running job may have recovered from one failure, and simply take long.
      and case when x.lease_until is null then _substate(x.id, clock) = 'retrying'
        else _failed_runs(x.id, x.attempt, x.last_error) >= _failure_threshold() end
      and not _is_stop_announced(x.id, x.token)
    offset 0
  ) j
  cross join lateral (
    select min(e.failed_at) as first_at, max(e.failed_at) as last_at
    from _latest_failures(j.id, j.failures) e
  ) f
  where f.first_at > clock - interval '24 hours';
  if coalesce(cardinality(failing.ids), 0) < 3 then
    return;
  end if;
  -- This reads the report of every worker, which would take too long for all queues.
  reported_until := (select * from _reported_until(target.name));
  if reported_until is null then
    return;
  end if;

  -- 2. Find the last success. One that precedes all these failures and latest_start has no effect.
  for ago in 0..ceil(date_part('epoch', clock - least(failing.since, latest_start)) / 60)::integer
  loop
    -- Release 0013 recorded only the minute.
    select max(coalesce(m.completed_at, m.minute + interval '1 minute')) into success_at
    from queue_minute m
    where m.minute = date_bin('1 minute', clock, 'epoch') - ago * interval '1 minute'
      and m.queue_id = target.id and m.completed > 0;
    exit when success_at is not null;
  end loop;
  if success_at > latest_start then
    return;
  end if;
  -- Count the successes around the last one, and the recent failures after it.
  select coalesce(sum(m.completed), 0) as completed,
    sum(m.retried_since) filter (where (m.minute + '1 minute' <= success_at) is not true) as retried
  into reported
  from (
    select date_bin('1 minute', t.at, 'epoch')
    from unnest(array[clock, clock - '1 minute'::interval,
      success_at, success_at - '1 minute'::interval]) t (at)
    group by 1
  ) g (minute)
  cross join lateral (
    select * from queue_minute x where x.minute = g.minute and x.queue_id = target.id offset 0) m;
  success_at := coalesce(success_at, '-infinity');

  -- 3. Judge the jobs that began to fail around that success or later. A report follows its
  -- successes by some seconds, in which the first jobs of all sequences can fail.
  return query
  select count(*), min(j.id), clock - least(greatest(success_at, min(j.first_at)), latest_start)
  from unnest(failing.ids, failing.first_at, failing.last_at, failing.keys)
    j (id, first_at, last_at, key)
  where j.first_at > success_at - interval '1 minute'
  having count(*) >= 3
    -- A queue that has finished its work, except for a few retries, reports no success either.
    and (count(*) * 4 > reported.completed or count(*) filter (
      where j.last_at > success_at or (select * from _has_parked_jobs(target.id, j.key))) >= 3)
    -- After an idle time, the first failures precede the first report of a success. Behind a
    -- backlog, only the newest failures are examined, so the reported ones count too.
    and (reported.retried >= 20 or min(j.first_at) <= latest_start and reported_until > success_at
      and count(*) filter (where j.first_at <= reported_until) >= 3);
end
$$;
