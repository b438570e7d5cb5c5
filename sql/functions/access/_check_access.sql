-- _check_access: rejects an unknown capability, an unknown role, and the owner.
--
-- Raises: 22023.
-- Notes:  current_user is the owner, because the callers are SECURITY DEFINER.
create or replace function _check_access(role name, capability text)
returns void
language plpgsql
stable
set search_path from current
as $$
begin
  if role is null or capability is null then
    raise exception 'role and capability must not be null' using errcode = '22023';
  end if;
  perform _check_choice('capability', capability, '{producer,worker,observer,control,admin}');
  if not exists (select from pg_roles r where r.rolname = role) then
    raise exception 'no such role'
      using errcode = '22023',
        detail = format('role "%s"', role),
        hint = 'Create the role first. Role names are case-sensitive here.';
  end if;
  if role = current_user then
    raise exception 'role must not be the schema owner, which has every capability'
      using errcode = '22023', detail = format('role "%s"', role);
  end if;
end
$$;
