-- _missing_schedules: returns the pruned schedules that a rollback has not restored.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  An old worker is refused in a rollout too. After a rollback, however, no worker has
--         applied the new list since the refusal, and those that did apply it have stopped.
--         A declaration does not name its worker, so the time of the first report identifies it.
create or replace function _missing_schedules(clock timestamptz)
returns table (name text, application text, refused_at timestamptz)
language plpgsql
volatile
set search_path from current
as $$
declare
  -- A worker sends its first report within this time after its declaration.
  report_delay constant interval := interval '10 seconds';
begin
  return query
  select o.schedule, o.application, max(d.refused_at)
  from schedule_owner o
  join schedule_declaration d on d.application = o.application and o.schedule = any (d.schedules)
  -- A named application passes no queues, so its remaining schedules supply them.
  cross join lateral (
    select coalesce(d.queues, array_agg(s.queue)) from schedule s where s.name = any (d.schedules)
  ) known (queues)
  where o.state = 'pruned'
    and not exists (select from schedule s where s.name = o.schedule)
    -- Until then, the rollout may still replace the refused worker.
    and d.replaced_at <= clock - _rollout_period()
    -- changed_at is the time at which a worker last applied the new list.
    and d.refused_at > o.changed_at
    and (
      -- Of the workers that started since the rollout began, only later ones are still running.
      select min(w.first_seen_at) > least(o.changed_at + report_delay, d.refused_at)
        -- A worker that started after the refusals has the new list, or it would have restored
        -- the schedule. A declaration stored before release 0009 has not advanced changed_at.
        and min(w.first_seen_at) <= d.replaced_at + _rollout_period() + report_delay
      from workers w
      where w.state in ('live', 'stalled') and w.first_seen_at >= d.replaced_at
        and (known.queues is null
          or exists (select from unnest(known.queues) q where _serves_queue(w.queues, q))))
  group by o.schedule, o.application;
end
$$;
