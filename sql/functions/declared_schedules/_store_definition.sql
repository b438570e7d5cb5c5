-- _store_definition: stores a definition of a schedule, and forgets the oldest unused ones.
--
-- Locks:  those rows. The caller has locked the table, and the row of declared_schedule.
create or replace function _store_definition(
  definition jsonb,
  application text,
  queues text[],
  clock timestamptz
)
returns schedule_definition
language plpgsql
volatile
set search_path from current
as $$
#variable_conflict use_variable
declare
  max_unused constant integer := 10;
  name constant text collate "C" := definition ->> 'name';
  stored schedule_definition;
begin
  insert into schedule_definition as f (schedule, digest, definition, seen, applications, queues)
  select name, _json_digest(definition), definition, coalesce(max(o.seen), 0) + 1,
    array_remove(array[application], null), queues
  from schedule_definition o where o.schedule = name
  on conflict on constraint schedule_definition_pkey do update
  -- The upgrade to 0014 has copied the definition from the schedule, which may have been edited.
  set definition = excluded.definition,
    applications = array_remove(f.applications, application) || excluded.applications,
    queues = coalesce(excluded.queues, f.queues)
  returning f.* into stored;

  delete from schedule_definition f
  where f.schedule = name and f.digest = any (array(
    select o.digest
    from schedule_definition o
    where o.schedule = name and o.digest <> stored.digest
      and not exists (
        select from declared_schedule d where d.schedule = name and d.digest = o.digest)
      and o.digest not in (select w.digest from _schedule_declarers(name, clock) w)
    order by o.seen desc
    offset max_unused));
  return stored;
end
$$;
