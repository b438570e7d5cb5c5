-- _role_capabilities: returns the rows of access_grant whose role still exists.
--
-- Notes:  After a restore only the name is known, and another role may have taken it. If the
--         privileges were restored too, the role must hold one: schema_version is part of every
--         capability.
create or replace function _role_capabilities()
returns table (grantee oid, capability text)
language sql
stable
set search_path from current
as $$
  select r.oid, a.capability
  from access_grant a
  join pg_roles r on r.oid = to_regrole(a.role)
  join pg_proc p on p.oid = to_regprocedure('schema_version()')
  where case when a.table_oid = a.tableoid then a.role_oid = r.oid
    else has_function_privilege(r.oid, p.oid, 'execute')
      or not exists (select from aclexplode(p.proacl) x where x.grantee <> p.proowner)
    end
$$;
