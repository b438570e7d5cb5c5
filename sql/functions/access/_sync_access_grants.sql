-- _sync_access_grants: brings access_grant up to date with the roles and privileges in the catalog.
--
-- Locks:  access_grant against other writers.
-- Notes:  Deletes the rows of dropped roles, and records _unrecorded_capabilities.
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

  insert into access_grant (role, capability)
  select u.grantee::regrole::text, u.capability from _unrecorded_capabilities() u;

  update access_grant a
  set role_oid = to_regrole(a.role), table_oid = a.tableoid
  where a.table_oid is distinct from a.tableoid;
end
$$;
