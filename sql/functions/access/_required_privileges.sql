-- _required_privileges: returns the privileges that the recorded capabilities call for.
--
-- Notes:  After a restore without owners, the new owner may have a recorded capability. It needs no
--         grant.
create or replace function _required_privileges()
returns table (grantee oid, object text, privilege text)
language sql
stable
set search_path from current
as $$
  select distinct r.grantee, p.object, p.privilege
  from _role_capabilities() r
  join _capability_privileges() p on p.capability = r.capability
  where r.grantee <> (select n.nspowner from pg_namespace n where n.nspname = current_schema())
$$;
