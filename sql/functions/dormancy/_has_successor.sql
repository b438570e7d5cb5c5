-- _has_successor: returns whether another release of a schedule's application has removed or
-- replaced the schedule, and serves its queue.
--
-- Notes:  That release may lack a queue of the last declarer, which then never has a worker again.
create or replace function _has_successor(declared declared_schedule, clock timestamptz)
returns boolean
language plpgsql
stable
set search_path from current
as $$
begin
  return exists (
    select from schedule s
    join schedule_owner o on o.schedule = s.name
    join schedule_report successor on successor.application = o.application
    where s.name = declared.schedule and _serves_queue(successor.queues, s.queue)
      and successor.silent_at > clock and isfinite(successor.silent_at)
      -- Unrelated services may have one default name. Its later worker must therefore have taken
      -- over the queue, and declare a schedule for it that the last declarer lacked.
      and (o.state = 'undeclared' or exists (
        select from schedule_report declarer
        join schedule other on successor.schedules ? other.name and other.queue = s.queue
        where declarer.instance = declared.instance and _serves_queue(declarer.queues, s.queue)
          and declarer.first_seen_at < successor.first_seen_at
          and not declarer.schedules ? other.name)));
end
$$;
