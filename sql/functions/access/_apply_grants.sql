-- _apply_grants: grants what the recorded capabilities call for, and revokes all other privileges
-- on the queue's objects except read privileges.
--
-- Locks:  catalog rows. The caller has locked access_grant with _sync_access_grants.
-- Raises: the warning 01JQ1 if it revokes CREATE on the schema.
-- Notes:  A new function is open to PUBLIC, and default privileges may open it to other roles. Read
--         privileges stay because backups and monitoring depend on them. GRANT takes no parameters;
--         the names come from the catalog and are quoted.
create or replace function _apply_grants()
returns void
language plpgsql
volatile
set search_path from current
as $$
declare
  -- pg_dump prints grants in the order in which they were made. A function that an upgrade adds
  -- gets them in the order in which the roles were given access, as in a new installation.
  known_roles constant oid[] := array(
    select a.grantee from pg_namespace n, aclexplode(n.nspacl) a
    where n.nspname = current_schema());
  creator text;
  statement text;
begin
  -- This is the one privilege that a role loses although it also applies to other objects.
  for creator in
    select case x.grantee when 0 then 'PUBLIC' else format('role %s', x.grantee::regrole) end
    from pg_namespace n, aclexplode(n.nspacl) x
    where n.nspname = current_schema() and x.privilege_type = 'CREATE' and x.grantee <> n.nspowner
  loop
    raise warning '% loses CREATE on schema %', creator, quote_ident(current_schema())
      using errcode = '01JQ1',
        detail = 'its objects could gain the privileges of the queue''s functions',
        hint = 'If it must create objects there, give the queue a schema of its own.';
  end loop;
  for statement in
    select format('revoke %s on %s from %s cascade', x.privilege, x.object,
      case x.grantee when 0 then 'public' else x.grantee::regrole::text end)
    from (
      select g.grantee, g.object, g.privilege from _granted_privileges() g where not g.reads
      except
      select * from _required_privileges()
      union all
      select c.grantee, format('table %I', c.table_name),
        format('%s (%I)', c.privilege, c.column_name)
      from _column_write_privileges() c
    ) x
  loop
    execute statement;
  end loop;
  for statement in
    select format('grant %s on %s to %s', x.privilege, x.object, x.grantee::regrole)
    from (
      select * from _required_privileges()
      except
      select g.grantee, g.object, g.privilege from _granted_privileges() g
    ) x
    order by array_position(known_roles, x.grantee)
  loop
    execute statement;
  end loop;
end
$$;
