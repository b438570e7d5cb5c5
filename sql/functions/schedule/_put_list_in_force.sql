-- _put_list_in_force: puts a list in force, and marks the lists that it replaces. `changed` names
-- the schedules that it has changed.
--
-- Locks:  the rows that change. The caller has locked schedule_declaration.
create or replace function _put_list_in_force(
  list schedule_declaration,
  changed text[],
  was_in_force boolean,
  name_is_shared boolean,
  clock timestamptz
)
returns void
language plpgsql
volatile
set search_path from current
as $$
begin
  if not was_in_force then
    update schedule_declaration d set refused_at = null
    where d.application = list.application and d.outline = list.outline
      and d.refused_at is not null;
  end if;

  update schedule_declaration d set replaced_at = clock
  where d.replaced_at is null
    and (d.application, d.digest) <> (list.application, list.digest)
    -- The name of an application may differ between two versions of its code, so a list under any
    -- name is replaced if one of its schedules has changed.
    and (d.schedules && changed collate "C"
      or not name_is_shared and _is_same_application(list, d.application, d.queues));

  insert into schedule_declaration as d values (list.*)
  on conflict on constraint schedule_declaration_pkey do update
  set replaced_at = null, refused_at = null
  where d.replaced_at is not null;
end
$$;
