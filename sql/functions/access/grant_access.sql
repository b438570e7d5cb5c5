-- grant_access: gives a role a capability: the functions and views that _capabilities lists for it.
--
-- Locks:  as _apply_grants.
-- Raises: 22023 for nulls, an unknown capability, a role that does not exist, and the owner;
--         25001 if the transaction is not READ COMMITTED: what others have revoked would come back.
-- Notes:  Recorded, and applied again by each upgrade. Only the owner may call this.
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

comment on function grant_access is
  'Gives an existing role a capability: producer (enqueue), worker (claim, settle, sweep), '
  'observer (look) or admin (queues, single jobs, dead letters, sweep, look). A role may have '
  'several. Owner only. Errors: 22023, 25001 (not READ COMMITTED).';
