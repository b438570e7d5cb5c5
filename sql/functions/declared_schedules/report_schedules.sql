-- report_schedules: records the schedules that a worker declares, and applies the consequences.
--
-- Locks:  the instance's row of schedule_report; old rows (SKIP LOCKED); as _resolve_schedule.
-- Raises: 22023; 25001 above READ COMMITTED.
create or replace function report_schedules(
  instance text,
  queues text[],
  schedules jsonb[] default null,
  application text default null,
  prune boolean default false,
  stopped boolean default false,
  every interval default '10 seconds'
)
returns boolean
language plpgsql
volatile
security definer
set search_path from current
set jit = off
as $$
#variable_conflict use_variable
declare
  clock constant timestamptz := _now();
  silent_at timestamptz;
  report schedule_report;
  listed jsonb;
begin
  if _is_open_to_public() then
    perform _check_caller('report_schedules');
  end if;
  if not coalesce(length(instance) <= 200, false) then
    raise exception 'instance must have at most 200 characters' using errcode = '22023';
  elsif stopped is null then
    raise exception 'stopped must not be null' using errcode = '22023';
  elsif date_part('epoch', every) not between 1 and 3600 then
    raise exception 'every is % but must be from 1 second to 1 hour', every using errcode = '22023';
  elsif exists (select from unnest(schedules) s where s ->> 'name' is null) then
    raise exception 'each schedule must be an object with a name' using errcode = '22023';
  end if;
  perform _check_queue_list(queues);
  perform _require_read_committed('report_schedules');
  silent_at := case when stopped then clock
    else clock + coalesce(3.5 * _fixed_interval(every), interval '24 hours') end;

  if schedules is null then
    update schedule_report r set stopped = stopped, silent_at = silent_at
    where r.instance = instance collate "C"
    returning r.* into report;
    if not found then
      return false;
    end if;
    -- The operator loads a large list, which each lookup would otherwise read from the table.
    listed := report.schedules || '{}';
  else
    delete from schedule_report r
    where r.instance = any (array(
      select o.instance from schedule_report o
      where o.silent_at < clock - interval '1 hour'
      limit 1000
      for update skip locked));
    select coalesce(jsonb_object_agg(s ->> 'name', encode(_json_digest(s), 'base64')), '{}')
    into listed
    from unnest(schedules) s;
    insert into schedule_report as r
    values (instance, application, queues, listed, stopped, clock, silent_at, _json_digest(listed))
    on conflict on constraint schedule_report_pkey do update
    set (application, queues, schedules, stopped, silent_at, list_digest) = (
      excluded.application, excluded.queues, excluded.schedules, excluded.stopped,
      excluded.silent_at, excluded.list_digest)
    returning r.* into report;
  end if;

  -- While the last declarer is live and has this worker's definition, there is nothing to decide.
  perform _resolve_schedule(d.schedule)
  from declared_schedule d
  join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
  left join schedule_report last on last.instance = d.instance and last.silent_at > clock
  where case when listed ? d.schedule
    then last.instance is null or schedules is not null or d.dormant_since is not null
      or decode(listed ->> d.schedule, 'base64') is distinct from d.digest
      or s.due_at > s.tick_at and s.last_error is null
    -- Each worker reviews only the schedules of its own service. Its list may have changed.
    when (last.instance is null or last.instance = report.instance)
      and d.instance is not null and d.dormant_since is null
    then _is_of_service(d, s.queue, report.application, report.queues) end;
  return true;
end
$$;

comment on function report_schedules is $comment$
Records which schedules a worker declares. They fire while it is live.

Call it after `declare_schedules`, then at the interval `every`, and with `stopped => true` at exit.
Returns false if `schedules` is null and the instance is unknown; call it again with the list. A
worker is live until it stops or has missed three reports.

Among the live workers of a service, the definition that `declare_schedules` first saw last applies.
One that returns before any tick has fired resumes where it stopped. If it cannot be applied, the
schedule does not fire, and its `last_error` has the reason. A definition that was never declared
changes nothing. Ten unused definitions are remembered for each schedule.

Two workers belong to one service if they have the same `application`. If either has none, they must
share a queue. Another service's definition waits while the schedule's service has a live worker
that declares it. The named application that had the schedule first takes it back.

If no live worker declares the schedule, it has at most one job that has not started. It becomes
dormant when its service has a live worker. Without a name, that is any worker of the schedule's
queue, or of the last declarer's queues if that did not serve it. A dormant schedule enqueues no
jobs until it is declared again. In both cases, `misfire` applies to the ticks that were held back.

Arguments:
  instance: Identifies one run of the worker, as in `report_worker`.
  queues: The queue names and patterns that the worker serves.
  schedules: The worker's schedules, exactly as in `declare_schedules`. Null keeps the list, the
    queues and the application of the previous call.
  application: The name that the worker passes to `declare_schedules`, or null.
  prune: Ignored.
  stopped: True in the worker's last call.
  every: The interval between calls, from 1 second to 1 hour. With null, the worker counts as live
    for a day, or until it reports its stop.

Errors: 22023; 25001 above READ COMMITTED.

Example:
  select pgq_sql.report_schedules(
    'worker-1', array['emails'],
    array['{"name": "digest", "queue": "emails", "cron": "@daily"}'::jsonb]);
  -- t
$comment$;
