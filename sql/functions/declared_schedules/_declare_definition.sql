-- _declare_definition: stores one definition of a list, applies it unless live workers declare
-- another, and returns the outcome. The application is null if it has no name.
--
-- Locks:  the row of declared_schedule; as _apply_definition. The caller has locked the table
--         schedule_definition.
-- Raises: as _checked_definition; JQ004 if another named application declares it differently.
create or replace function _declare_definition(definition jsonb, application text, queues text[])
returns text
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
declare
  name constant text collate "C" := definition ->> 'name';
  declared declared_schedule;
  clock timestamptz;
  stored schedule_definition;
  workers record;
  outcome text;
begin
  -- A name that is too long would not fit into an index.
  perform _check_schedule(name, null, null, null);
  perform from declared_schedule d where d.schedule = name for update;
  if not found then
    -- As in _delete_schedule, a lock on the schedule must precede those on its definitions.
    perform from schedule s where s.name = name for update;
  end if;
  select d.* into declared
  from declared_schedule d
  join schedule s on s.name = d.schedule and s.changed_at = d.changed_at
  where d.schedule = name;
  clock := _now();
  stored := _store_definition(definition, application, queues, clock);

  -- 1. Compare it with the definitions of the live workers.
  select bool_or(w.seen = stored.seen) as agree, bool_or(w.seen <> stored.seen) as differ,
    bool_or(w.seen > stored.seen) as have_later,
    bool_or(w.seen <> stored.seen
      and not _is_same_service(application, queues, w.application, w.queues)) as conflict,
    min(w.application) filter (where w.seen <> stored.seen and w.application <> application)
      as other_application
  into workers
  from _schedule_declarers(name, clock) w;
  -- The service that had it first may only now have got a name, and then its queues identify it.
  if workers.other_application is not null and not coalesce(
    application = declared.first_application, queues collate "C" && _queues_of_service(declared),
    false)
  then
    raise exception 'schedule "%" belongs to application "%"', name, workers.other_application
      using errcode = 'JQ004',
        detail = 'A live worker of that application declares it differently.',
        hint = 'Give the schedule a name of its own. To move it, first remove it from the other '
          'application.';
  end if;

  -- 2. Reports decide between workers, so a script changes nothing that they declare.
  if workers.differ and declared.digest <> stored.digest then
    perform _checked_definition(definition);
    return case when workers.conflict then 'conflict'
      when workers.have_later then 'superseded' else 'deferred' end;
  end if;

  -- 3. Otherwise the definition applies.
  outcome := case
    when not exists (select from schedule s where s.name = name) then 'created'
    when declared.schedule is null then 'overwritten'
    when declared.dormant_since is null and not _is_same_service(
      application, queues, declared.application, _queues_of_service(declared)) then 'taken over'
    else 'updated' end;
  if not _apply_definition(declared, stored) then
    outcome := 'unchanged';
  end if;
  -- Unless live workers declare it, it counts as a script's until a worker reports it.
  if workers.agree is not true then
    declared.schedule := name;
    perform _set_declarer(declared, null,
      case when declared.digest = stored.digest then declared.queues end, application);
  end if;
  return case when workers.conflict then 'conflict' else outcome end;
end
$$;
