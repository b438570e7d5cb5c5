-- explain_job: returns the reasons why a job is not running.
--
-- Raises: 22023 for null.
-- Notes:  Stable, so all reasons come from one snapshot. Parking is lazy, so the reasons follow
--         from the rules of claim and not from the job's state.
create or replace function explain_job(job_id bigint)
returns table (reason text, detail text, blocking_job_id bigint, until timestamptz)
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
  subject job;
  target queue;
  due timestamptz;
  wait record;
  suspected boolean;
  blocked boolean;
begin
  perform _check_not_null('job_id', job_id);
  select * into subject from job j where j.id = explain_job.job_id;
  if not found then
    return query
    select 'failed dependency',
      'the job was cancelled because ' || split_part(d.restore_data ->> 'cause', e'\n', 1),
      _cancelled_by(d.restore_data), null::timestamptz
    from done_job d
    where d.id = explain_job.job_id and d.keep_until > clock and d.restore_data ? 'cause';
    return;
  elsif subject.lease_until > clock then
    return;
  end if;
  select * into target from queue q where q.id = _queue_of(subject.lane_id) and q.current;
  due := coalesce(nullif(subject.run_at, 'infinity'), subject.resume_at);
  if (select * from _is_postponed(target.id, subject.group_key, subject.run_at, subject.id)) then
    -- Nobody chose this delay. _explain_group reports its cause.
    due := null;
  end if;
  select * into wait from _pending_wait(subject.id, due, clock) where due > clock;
  suspected := exists (
    select from suspect s where s.job_id = subject.id and s.attempt = subject.attempt + 1);

  return query
  select v.reason, v.detail, null::bigint,
    case when v.reason = 'paused' then nullif(_pause_end(target.id), 'infinity') end
  from (
    values
      (target.id is null, 'queue dropped', 'the queue was dropped; a sweep will end the job'),
      (subject.expires_at <= clock, 'expired', 'the job has expired; a sweep will dead-letter it'),
      (_is_paused(target.id, target.paused), 'paused', format('queue "%s" is paused', target.name)),
      (subject.run_at = 'infinity' and _is_parked(subject.turn) is not true
          and subject.waits_for is null,
        'suspended', 'the job is suspended until it is resumed'),
      (subject.lease_until <= clock, 'lease expired',
        format('the lease of worker "%s" expired; a sweep will end the attempt', subject.worker))
  ) v (applies, reason, detail)
  where v.applies
  union all
  select * from _explain_links(subject.id, subject.waits_for, subject.on_dead) l
  where subject.waits_for is not null
    or subject.turn is not null and _needs_evaluation(subject.linked, subject.children)
      and not (l.reason = 'children' and _is_in_wait(subject.id))
  union all
  (
    select 'wait',
      case when w.sleep then format('the job sleeps in "%s"', w.name)
        else format('"%s" waits for %s "%s"%s', w.name,
          case when cardinality(w.signals) = 1 then 'the signal' else 'one of the signals' end,
          array_to_string(w.signals, '", "'),
          case when w.deadline is null then ' and has no deadline' else ' or its deadline' end)
      end collate "default",
      null, w.deadline
    from _open_waits(subject.id) w
    where wait.name is not null and not w.abandoned and (w.deadline <= clock) is not true
      and _first_signal(subject.id, w.signals) is null
    order by w.deadline, w.name
    limit 100
  )
  union all
  select
    case when suspected then 'suspect' when subject.attempt > 0 then 'backoff' else 'scheduled' end,
    case
      when suspected then 'the job is postponed to keep it apart from others whose leases expired'
      when subject.attempt > 0 then format('the retry of attempt %s is not due', subject.attempt)
      else 'the job is not due'
    end,
    null, due
  where due > clock and wait.sets_run_time is not true
  union all
  select * from _explain_group(target, subject, clock) where subject.group_key is not null
  union all
  select * from _explain_limits(target, clock)
  where coalesce(target.max_running, target.rate_limit) is not null
  union all
  select * from _explain_named_limits(target.id, subject.id, clock);
  blocked := found;

  -- An error can precede a wait that has ended, so it counts only during the backoff.
  return query
  select 'unknown task', 'the last worker that claimed the job does not know its task',
    null::bigint, null::timestamptz
  where subject.lease_until is null and subject.headers ? 'task' and wait.name is null
    and (select * from _has_unknown_task(
      subject.id, subject.token, case when due > clock then subject.last_error end, due, clock));

  return query
  select 'no live worker', format('no live worker reports that it serves queue "%s"', target.name),
    null::bigint, null::timestamptz
  where target.id is not null and not exists (
    -- A stalled worker can still run jobs in its other slots. doctor applies the same rule.
    select from workers w
    where w.state in ('live', 'stalled') and _serves_queue(w.queues, target.name));

  if blocked then
    return;
  elsif subject.run_at = 'infinity' then
    return query select 'ready', 'the job will rejoin the queue at the next claim or sweep',
      null::bigint, null::timestamptz;
  else
    return query select * from _explain_backlog(subject, clock);
  end if;
end
$$;

comment on function explain_job is $comment$
Returns the reasons why a job is not running, most important first.

Returns no rows if the job is running, has ended or does not exist. A job that `on_dead` has
cancelled has the reason `failed dependency`.

* `queue dropped`, `expired`: the job will not run, and a sweep will end it.
* `paused`, `suspended`: the queue is paused, or the job must be resumed.
* `lease expired`: a claim or sweep must recover the job.
* `children`, `dependency`: a prerequisite is live.
* `failed dependency`: a prerequisite failed, so `on_dead` holds or cancels the job.
* `unchecked`: the latest 1,000 prerequisites have ended, and a claim must check the rest.
* `wait`: the job sleeps or awaits a signal. Each of up to 100 open waits has a row.
* `scheduled`, `backoff`: the first attempt or a retry is not due.
* `suspect`: a claim postponed the job because its leases keep expiring.
* `blocked group`: a dead job blocks the group.
* `group paused`, `group rate limit`: the group is paused or has reached its rate.
* `group`: other jobs hold the group's slots or get them first.
* `max running`, `rate limit`: the queue has reached that limit.
* `limit paused`, `named limit`: a named limit is paused, or has no room for the queue's next job.
* `unknown task`: the last worker that claimed the job does not know its task.
* `no live worker`: no worker that calls `report_worker` serves the queue.
* `backlog`, `ready`: a claim could take the job. With `backlog`, other due jobs precede it.

The function does not see uncommitted claims or row locks. It skips at most 1,000 suspended or
dependent jobs to find the first job of a group.

`detail` is for display. `blocking_job_id` is a job that this one waits for, and `until` is when the
reason ends. Either can be null.

Arguments:
  job_id: The id of the job.

Errors: 22023.

Example:
  select pgq_sql.pause_queue('emails');
  select reason, detail from pgq_sql.explain_job(job_id => 2) limit 1;
  -- paused | queue "emails" is paused
$comment$;
