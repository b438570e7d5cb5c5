-- revoke_access: revokes a capability from a role.
--
-- Locks:  as _apply_grants.
-- Raises: as grant_access.
-- Notes:  Read privileges from a plain GRANT are kept. A role without them can be dropped after its
--         last capability is revoked.
create or replace function revoke_access(role name, capability text)
returns void
language plpgsql
volatile
security definer
set search_path from current
as $$
declare
  revoked access_grant;
begin
  perform _check_caller('revoke_access');
  perform _require_read_committed('revoke_access');
  perform _check_access(role, capability);
  perform _sync_access_grants();
  delete from access_grant a
  where to_regrole(a.role) = to_regrole(quote_ident(revoke_access.role))
    and a.capability = revoke_access.capability
  returning a.* into revoked;
  perform _apply_grants();
  if revoked.role is not null then
    perform _revoke_reads(to_regrole(revoked.role), capability, revoked.prior_grants);
  end if;
end
$$;

comment on function revoke_access is $comment$
Revokes a capability from a role.

Does nothing if the role does not have it.
The role also loses a direct grant of the capability's views, unless it can read the table `job`.

Arguments:
  role: As in `grant_access`.
  capability: As in `grant_access`.

Errors: 22023; 25001 above READ COMMITTED.

Example:
  create role reporting;
  select pgq_sql.grant_access('reporting', 'observer');
  select pgq_sql.revoke_access('reporting', 'observer');
$comment$;
