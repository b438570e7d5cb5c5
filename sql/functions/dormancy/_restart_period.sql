-- _restart_period: returns how long a schedule that becomes dormant keeps its ticks, in case its
-- workers are only restarting.
create or replace function _restart_period(
  declared declared_schedule,
  declarer_is_silent boolean,
  clock timestamptz
)
returns interval
language plpgsql
stable
set search_path from current
as $$
begin
  -- A named application has declared a list without it, so this is no restart.
  if exists (
    select from schedule_owner o where o.schedule = declared.schedule and o.state = 'undeclared')
  then
    return interval '0';
  end if;

  -- A rollout has just added a schedule, which may be this one under a new name. A rollback must
  -- not repeat its ticks. The period is not zero, because two services may have one default name.
  if exists (
    select from schedule_report r
    join schedule_owner o on o.application = r.application and not r.schedules ? o.schedule
    join schedule added on added.name = o.schedule
    join schedule s on s.name = declared.schedule and s.queue = added.queue
    where r.instance = declared.instance
      and added.changed_at > greatest(r.first_seen_at, clock - _rollout_period()))
  then
    return interval '10 seconds';
  end if;

  return case when declarer_is_silent then _rollout_period() else interval '5 minutes' end;
end
$$;
