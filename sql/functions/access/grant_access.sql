-- grant_access: grants a role the functions and views that _capabilities lists for a capability.
--
-- Locks:  as _apply_grants.
-- Raises: as _check_access; 25001 above READ COMMITTED, where an old snapshot could restore revoked
--         privileges.
-- Notes:  The grant is recorded, and every upgrade applies it again.
create or replace function grant_access(role name, capability text)
returns void
language plpgsql
volatile
security definer
set search_path from current
set quote_all_identifiers = off
set jit = off
as $$
begin
  perform _check_caller('grant_access');
  perform _require_read_committed('grant_access');
  perform _check_access(role, capability);
  perform _sync_access_grants();
  insert into access_grant (role, capability, role_oid, table_oid, prior_grants)
  select quote_ident(r.rolname), grant_access.capability, r.oid, 'access_grant'::regclass, array(
    select g.object from _granted_privileges() g where g.grantee = r.oid and g.reads
    except
    select p.object from _required_privileges() p where p.grantee = r.oid
    union
    select unnest(a.prior_grants) from access_grant a where a.role_oid = r.oid)
  from pg_roles r
  where r.rolname = grant_access.role
  on conflict do nothing;
  perform _apply_grants();
end
$$;

comment on function grant_access is $comment$
Grants a capability to a role.

A role may have several capabilities.

This function, `revoke_access` and upgrades revoke direct grants on the queue's objects. They keep
`USAGE`, `SELECT`, and a named role's `EXECUTE` on the observer's functions, unless that role was
granted all functions. The two functions also revoke `CREATE` on the schema, with a warning.

After you rename a role, grant again: a dump without privileges identifies roles by name.

Arguments:
  role: An existing role other than the owner. The name is case-sensitive.
  capability: `producer` (enqueue), `worker` (claim, settle, sweep), `observer` (inspect),
    `control` (change single jobs; pause and resume groups and queues) or `admin`
    (manage queues, jobs and dead letters; sweep; inspect).

Errors: 22023; 25001 above READ COMMITTED.

Example:
  create role reporting;
  select pgq_sql.grant_access('reporting', 'observer');
$comment$;
