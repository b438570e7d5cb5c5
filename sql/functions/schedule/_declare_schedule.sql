-- _declare_schedule: stores one schedule of a list, makes the list's application its owner, and
-- returns whether the schedule has changed.
--
-- Locks:  as schedule; then the row of schedule_owner.
-- Raises: as _schedule_from_json.
create or replace function _declare_schedule(list schedule_declaration, definition jsonb)
returns boolean
language plpgsql
volatile
set search_path from current
as $$
declare
  changed constant boolean := _schedule_from_json(definition);
begin
  insert into schedule_owner
  select s.name, list.application, list.queues, _json_digest(definition), 'declared', s.changed_at
  from schedule s where s.name = definition ->> 'name'
  on conflict (schedule) do update
  set (application, queues, digest, state, changed_at) = (
    excluded.application, excluded.queues, excluded.digest, excluded.state, excluded.changed_at)
  where schedule_owner is distinct from excluded;
  -- schedule has deleted the previous row.
  insert into declared_schedule (schedule, changed_at, declared_at)
  select s.name, s.changed_at, _now() from schedule s where s.name = definition ->> 'name';
  return changed;
end
$$;
