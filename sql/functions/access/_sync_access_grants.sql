-- _sync_access_grants: brings access_grant up to date with the roles and privileges in the catalog.
--
-- Locks:  access_grant against other writers.
-- Raises: nothing.
-- Notes:  Deletes the rows of dropped roles. Records a capability for a role that has no row but
--         holds all of its privileges: the role was renamed, or the table was truncated or restored
--         without data.
create or replace function _sync_access_grants()
returns void
language plpgsql
volatile
set search_path from current
set quote_all_identifiers = off
set jit = off
as $$
begin
  lock table access_grant in share row exclusive mode;
  if _is_subscriber() then
    return;
  end if;
  delete from access_grant a
  where not exists (
    select from _role_capabilities() r
    where r.grantee = to_regrole(a.role) and r.capability = a.capability);

  with granted as materialized (
    select g.grantee, array_agg(g.privilege || g.object) as privileges
    from _granted_privileges() g
    where g.grantee <> 0 and g.grantee not in (select r.grantee from _role_capabilities() r)
    group by g.grantee
    -- A privilege on a private function comes from GRANT ON ALL FUNCTIONS, not from grant_access.
    having not bool_or(g.object = 'function _apply_grants()')
  ),
  held as (
    select g.grantee, p.capability
    from granted g
    cross join _capability_privileges() p
    -- An upgrade can start at any release, and no role has the objects of later ones yet. Only the
    -- objects of the first release are therefore required.
    where p.capability <> 'owner'
      and p.name not in (select i.name from _interface() i where i.release <> '0001')
    group by g.grantee, p.capability
    having bool_and(p.privilege || p.object = any (g.privileges))
  )
  insert into access_grant (role, capability)
  select h.grantee::regrole::text, h.capability
  from held h
  where h.capability <> 'observer' or (h.grantee, 'admin') not in (table held);

  update access_grant a
  set role_oid = to_regrole(a.role), table_oid = a.tableoid
  where a.table_oid is distinct from a.tableoid;
end
$$;
