-- _record_declarer: makes a worker the last declarer of the schedules that have no live one.
--
-- Locks:  the rows of declared_schedule and schedule that change (SKIP LOCKED). The worker's next
--         report handles the skipped ones.
create or replace function _record_declarer(report schedule_report, clock timestamptz)
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  -- A worker sends its first report within this time after its declaration.
  report_delay constant interval := interval '10 seconds';
  taken text;
begin
  for taken in
    select d.schedule
    from declared_schedule d
    join schedule s on s.name = d.schedule
    where report.schedules ? d.schedule
      and (d.dormant_since is not null or not exists (
        select from schedule_report r where r.instance = d.instance and r.silent_at > clock))
    for update skip locked
  loop
    perform _revive_schedule(taken);
    update declared_schedule d set instance = report.instance, queues = report.queues
    where d.schedule = taken collate "C";
  end loop;

  -- Workers of earlier releases did not report their schedules. A worker of the same application
  -- supplies the queues, unless they were stored. A default name must also match by its queue.
  update declared_schedule d set queues = coalesce(nullif(o.queues, '{}'), report.queues)
  from schedule_owner o
  where o.schedule = d.schedule and d.schedule = any (array(
    select u.schedule
    from declared_schedule u
    join schedule_owner w on w.schedule = u.schedule
    join schedule s on s.name = u.schedule and s.changed_at = u.changed_at
    where u.queues is null and u.declared_at < clock - report_delay
      and w.application = report.application
      and (w.queues is distinct from '{}' or _serves_queue(report.queues, s.queue))
    for update of u skip locked));
end
$$;
