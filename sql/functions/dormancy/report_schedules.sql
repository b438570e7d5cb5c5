-- report_schedules: records the schedules that a worker declares, and updates their dormancy.
--
-- Locks:  the instance's row of schedule_report; old rows (SKIP LOCKED); as _record_declarer and
--         _review_schedule.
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
begin
  if _is_open_to_public() then
    perform _check_caller('report_schedules');
  end if;
  if not coalesce(length(instance) <= 200, false) then
    raise exception 'instance must have at most 200 characters' using errcode = '22023';
  elsif num_nulls(prune, stopped) > 0 then
    raise exception 'prune and stopped must not be null' using errcode = '22023';
  elsif date_part('epoch', every) not between 1 and 3600 then
    raise exception 'every is % but must be from 1 second to 1 hour', every using errcode = '22023';
  elsif exists (select from unnest(schedules) s where s ->> 'name' is null) then
    raise exception 'each schedule must be an object with a name' using errcode = '22023';
  end if;
  perform _check_queue_list(queues);
  perform _require_read_committed('report_schedules');
  silent_at := case
    when stopped then clock else coalesce(clock + 3.5 * _fixed_interval(every), 'infinity') end;

  if schedules is null then
    update schedule_report r set stopped = stopped, silent_at = silent_at
    where r.instance = instance collate "C"
    returning r.* into report;
    if not found then
      return false;
    end if;
  else
    delete from schedule_report r
    where r.instance = any (array(
      select o.instance from schedule_report o
      where o.silent_at < clock - case when o.stopped then interval '1 hour' else '24 hours' end
      limit 1000
      for update skip locked));
    insert into schedule_report as r
    select instance, regexp_replace(application collate "C", '^default:', ''), queues,
      coalesce(jsonb_object_agg(s ->> 'name', encode(_json_digest(s), 'base64')), '{}'),
      stopped, clock, silent_at
    from unnest(schedules) s
    on conflict on constraint schedule_report_pkey do update
    set (application, queues, schedules, stopped, silent_at) = (excluded.application,
      excluded.queues, excluded.schedules, excluded.stopped, excluded.silent_at)
    returning r.* into report;
  end if;

  perform _record_declarer(report, clock);
  perform _review_schedule(d, prune, clock)
  from declared_schedule d
  join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
  where not exists (
      select from schedule_report r where r.instance = d.instance and r.silent_at > clock)
    -- A review reads all reports, so each worker does those of its own queues.
    and d.queues is not null
    and exists (select from unnest(d.queues || s.queue) q where _serves_queue(report.queues, q));
  return true;
end
$$;

comment on function report_schedules is $comment$
Records which schedules a worker declares, so that the removed ones become dormant.

Call it after `declare_schedules`, then at the interval `every`, and with `stopped => true` at exit.
Returns false if `schedules` is null and the instance is unknown; call it again with the list.

A declared schedule becomes dormant when no live worker declares it, although each queue of its last
declarer has a live worker. A worker of those queues that calls only `report_worker` counts as
declaring every schedule. A schedule that `schedule` was last called for never becomes dormant.

A release may also remove a queue. A live worker of the same application on the schedule's own queue
therefore suffices in two cases: a named application has removed the schedule, or that worker
started later, shares the queue with the last declarer, and declares another schedule for it.

A dormant schedule enqueues no jobs until it is declared again, and then skips its dormant ticks.
So that a restart loses none, they count as missed ticks if it returns within 5 minutes, or within
an hour if a worker that declares it was silent. That period is 10 seconds if its application has
just added another schedule to the queue, and zero if a named application has removed it.

Arguments:
  instance: Identifies one run of the worker, as in `report_worker`.
  queues: The queue names and patterns that the worker serves.
  schedules: The worker's schedules, as in `declare_schedules`, even if they were refused. Null
    keeps the list, the queues and the application of the previous call.
  application: The name that the worker passes to `declare_schedules`, or null. The schedules of
    that application which no worker has reported can then become dormant too.
  prune: Whether to delete the dormant schedules whose last declarer served one of the queues. A
    silent worker delays that by an hour.
  stopped: True in the worker's last call.
  every: The interval between calls, from 1 second to 1 hour. With null, the worker's schedules stay
    declared until it reports its stop, and it makes no other schedule dormant.

Errors: 22023; 25001 above READ COMMITTED.

Example:
  select pgq_sql.report_schedules(
    'worker-1', array['emails'],
    array['{"name": "digest", "queue": "emails", "cron": "@daily"}'::jsonb]);
  -- t
$comment$;
