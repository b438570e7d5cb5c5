-- _import_schedule_records: inserts the schedules of an import, paused so that none fires.
--
-- Locks:  the rows that it writes.
-- Raises: JQ004 if a schedule exists for another queue; the warning 01JQ1.
-- Notes:  An existing schedule stays as it is, like the settings of an existing queue.
create or replace function _import_schedule_records()
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  source record;
  imported schedule;
  paused_names text[];
begin
  for source in
    select l.line, l.fields from import_line l where l.type = 'schedule'
    order by (l.fields ->> 'name') collate "C"
  loop
    imported := jsonb_populate_record(null::schedule, source.fields);
    imported.payload := source.fields -> 'payload';
    imported.times := _parse_cron(imported.cron);
    imported.every := _fixed_interval(imported.every);
    imported.timezone :=
      case when imported.cron is not null then coalesce(imported.timezone, 'UTC') end;
    imported.last_job_id := _imported_id(imported.last_job_id);
    imported.changed_at := _now();
    imported.last_error := case when not imported.paused then _import_pause_note() end;
    imported.paused := true;
    imported.tick_at := 'infinity';
    imported.due_at := 'infinity';
    insert into schedule values (imported.*) on conflict do nothing;
    if found then
      -- A DELETE on the view schedules leaves the options behind.
      delete from schedule_option o where o.schedule = imported.name;
      insert into schedule_option
      select imported.name, source.fields -> 'options' where source.fields -> 'options' <> 'null';
      if _is_paused_by_import(imported) then
        paused_names := paused_names || imported.name;
      end if;
    elsif exists (select from schedule s where s.name = imported.name and s.queue <> imported.queue)
    then
      raise exception 'line %: schedule "%" exists for another queue', source.line, imported.name
        using errcode = 'JQ004', hint = 'Rename one of the two schedules.';
    end if;
  end loop;
  if paused_names is not null then
    raise warning 'the imported schedules are paused until they are resumed or declared'
      using errcode = '01JQ1',
        detail = left(format('"%s"', array_to_string(paused_names, '", "')), 2000),
        hint = 'Call resume_schedule for those that should run in this database.';
  end if;
end
$$;
