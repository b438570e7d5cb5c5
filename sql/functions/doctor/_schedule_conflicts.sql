-- _schedule_conflicts: returns the schedules for which a declared definition does not apply, except
-- during a rollout.
create or replace function _schedule_conflicts(clock timestamptz)
returns table (name text, detail text, hint text)
language plpgsql
stable
set search_path from current
as $$
declare
  longest_rollout constant interval := interval '1 hour';
  rename constant text := 'Only one definition applies. Give each service''s schedule its own name';
begin
  return query
  select d.schedule,
    case when rival.is_other_service
      then format('live workers of different services declare it differently, and the '
        'definition for queue "%s" applies', s.queue)
      when taken.is_taken then format('application "%s" had it first, and another has changed it',
        d.first_application)
      else 'live workers have declared it differently for an hour' end,
    case when rival.is_other_service then rename || '.'
      when taken.is_taken then format('%s. If the schedule has moved or the application was '
        'renamed, run this, and then restart a worker: select %I.unschedule(%L);',
        rename, current_schema(), d.schedule)
      else rename || ', or finish the rollout. Keep the payload constant.' end
  from declared_schedule d
  join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
  join schedule_definition f on f.schedule = d.schedule and f.digest = d.digest
  cross join lateral (
    select bool_or(
        not _is_same_service(w.application, w.queues, d.application, d.queues || f.queues)
      ) filter (where w.seen <> f.seen) as is_other_service,
      count(distinct w.seen) filter (where w.first_seen_at <= clock - longest_rollout) > 1
        as has_lasted
    from _schedule_declarers(d.schedule, clock) w
  ) rival
  cross join lateral (
    select d.dormant_since is null and d.first_application <> all (f.applications)
      and not _is_same_service(d.application, d.queues || f.queues, d.first_application, (
        select o.queues from schedule_definition o
        where o.schedule = d.schedule and d.first_application = any (o.applications)
        order by o.seen desc
        limit 1))
  ) taken (is_taken)
  where rival.is_other_service or rival.has_lasted or taken.is_taken;
end
$$;
