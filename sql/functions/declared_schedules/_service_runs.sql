-- _service_runs: returns whether the service that last declared a schedule has a live worker.
--
-- Notes:  Without a name, that is any worker of the schedule's queue. If the last declarer did not
--         serve that queue, it belongs to another service, so the declarer's own queues count.
create or replace function _service_runs(declared declared_schedule, clock timestamptz)
returns boolean
language plpgsql
stable
set search_path from current
as $$
declare
  target constant text := (select s.queue from schedule s where s.name = declared.schedule);
  own_queues constant text[] :=
    case when _serves_queue(declared.queues, target) then array[target] else declared.queues end;
begin
  return exists (
    select from schedule_report r
    where r.silent_at > clock
      and case when declared.application is not null then r.application = declared.application
        else exists (select from unnest(own_queues) q where _serves_queue(r.queues, q)) end);
end
$$;
