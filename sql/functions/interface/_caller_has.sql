-- _caller_has: returns whether the calling role has a capability, or the owner's privileges.
--
-- Notes:  current_user is the owner here.
create or replace function _caller_has(capability text)
returns boolean
language plpgsql
stable
set search_path from current
as $$
declare
  caller constant name := coalesce(nullif(current_setting('role'), 'none')::name, session_user);
begin
  return pg_has_role(caller, current_user, 'usage') or exists (
    select from _role_capabilities() r
    where r.capability = _caller_has.capability and pg_has_role(caller, r.grantee, 'usage'));
end
$$;
