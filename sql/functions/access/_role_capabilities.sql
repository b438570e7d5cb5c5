-- _role_capabilities: returns the rows of access_grant whose role still exists.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _role_capabilities()
returns table (grantee oid, capability text)
language sql
stable
set search_path from current
as $$
  select r.oid, a.capability
  from access_grant a
  join pg_roles r on r.oid = to_regrole(a.role)
  where a.role_oid = r.oid or a.table_oid is distinct from a.tableoid
$$;

comment on function _role_capabilities is
  'Returns the rows of access_grant whose role still exists. Private.';
