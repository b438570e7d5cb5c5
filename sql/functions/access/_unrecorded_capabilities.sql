-- _unrecorded_capabilities: returns the capabilities of roles that have no row in access_grant but
-- hold all privileges of a capability.
--
-- Notes:  Such a role was renamed, or the table was truncated or restored without data.
create or replace function _unrecorded_capabilities()
returns table (grantee oid, capability text)
language sql
stable
set search_path from current
set jit = off
as $$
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
    -- objects of the capability's first release are therefore required.
    where p.capability <> 'owner'
      and p.name not in (
        select i.name from _interface() i
        where i.release > case p.capability when 'control' then '0005' else '0001' end)
    group by g.grantee, p.capability
    having bool_and(p.privilege || p.object = any (g.privileges))
  )
  select h.grantee, h.capability
  from held h
  where h.capability not in ('observer', 'control') or (h.grantee, 'admin') not in (table held)
$$;
