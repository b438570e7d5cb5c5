-- _check_schedule_owner: rejects a definition that would replace the schedule of another named
-- application.
--
-- Locks:  none. The caller has locked schedule_declaration.
-- Raises: JQ004.
create or replace function _check_schedule_owner(list schedule_declaration, definition jsonb)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  other constant text := (
    select o.application
    from schedule_owner o
    join schedule s on s.name = o.schedule and s.changed_at = o.changed_at
    where o.schedule = (definition ->> 'name') collate "C" and o.state = 'declared'
      and o.queues is null and o.application <> list.application
      and o.digest <> _json_digest(definition)
      and not exists (select from dormant_schedules d where d.name = s.name));
begin
  if other is not null then
    raise exception 'schedule "%" belongs to application "%"', definition ->> 'name', other
      using errcode = 'JQ004',
        hint = format('Rename the schedule. To move it to application "%s", start one worker with '
          '--force-schedules, or call declare_schedules with force.', list.application);
  end if;
end
$$;
