-- _installation_findings: returns the findings of doctor that _repair fixes.
create or replace function _installation_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language sql
stable
set search_path from current
as $$
  with granted as (select * from _granted_privileges())
  select 'error', f.finding, f.subject, f.detail,
    format('As the owner of the schema, run: select %I.repair();', current_schema())
  from (
    select 'functions open to PUBLIC', format('schema "%s"', current_schema()),
      format('%s functions run as their owner for any role that can use the schema', count(*))
    from granted g
    where g.grantee = 0
      and g.privilege = 'EXECUTE'
      and g.object in (select p.object from _capability_privileges() p where p.name <> '_now')
    having count(*) > 0
    union all
    select 'privileges missing', format('role "%s"', pg_get_userbyid(m.grantee)),
      format('the role lacks %s privileges of its capabilities', count(*))
    from (
      select * from _required_privileges()
      except
      select g.grantee, g.object, g.privilege from granted g
    ) m
    group by m.grantee
    union all
    select 'installation record missing', format('schema "%s"', current_schema()),
      'table routine is empty, as after TRUNCATE or a schema-only restore'
    where not exists (select from routine) and not _is_subscriber()
  ) f (finding, subject, detail)
$$;
