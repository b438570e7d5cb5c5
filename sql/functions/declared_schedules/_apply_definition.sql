-- _apply_definition: makes a schedule match a stored definition, and returns whether it changed.
-- `declared` is its current row of declared_schedule, whose fields are null if it has none.
--
-- Locks:  the schedule's row, if it changes. The caller has locked that of declared_schedule.
-- Raises: as _checked_definition.
create or replace function _apply_definition(declared declared_schedule, chosen schedule_definition)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  checked constant record := _checked_definition(chosen.definition);
  replaced record;
  resume_at timestamptz;
  changed boolean;
begin
  -- A definition that returns before any tick has fired resumes where it stopped. Otherwise the
  -- restart of a single new worker could lose a tick to the times of the older definition.
  if declared.digest <> chosen.digest then
    select nullif(s.tick_at, 'infinity') as tick_at,
      greatest(s.last_run_at, s.last_skip_at) as last_tick_at
    into replaced
    from schedule s where s.name = chosen.schedule
    for update;
    update schedule_definition f
    set tick_at = replaced.tick_at, last_tick_at = replaced.last_tick_at
    where f.schedule = declared.schedule and f.digest = declared.digest;
    if chosen.last_tick_at is not distinct from replaced.last_tick_at then
      resume_at := chosen.tick_at;
    end if;
  end if;
  changed := _store_schedule(checked.given, checked.options, resume_at);

  insert into declared_schedule (schedule, changed_at, declared_at, digest)
  select s.name, s.changed_at, _now(), chosen.digest from schedule s where s.name = chosen.schedule
  on conflict (schedule) do update
  set (changed_at, declared_at, digest) =
    (excluded.changed_at, excluded.declared_at, excluded.digest);
  return changed;
end
$$;
