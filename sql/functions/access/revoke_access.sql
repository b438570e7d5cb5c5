-- revoke_access: takes a capability back from a role.
--
-- Locks:  as _apply_grants.
-- Raises: 22023 for nulls, an unknown capability, a role that does not exist, and the owner;
--         25001 if the transaction is not READ COMMITTED: what others have revoked would come back.
-- Notes:  Read privileges from a plain GRANT stay. A role without any can be dropped once it has
--         lost its last capability. Only the owner may call this.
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

comment on function revoke_access is
  'Takes a capability back from a role; nothing happens if it had it not. Owner only. Errors: '
  '22023, 25001 (not READ COMMITTED).';
