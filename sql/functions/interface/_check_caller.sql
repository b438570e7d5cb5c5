-- _check_caller: rejects a caller that can execute a function only because it is open to PUBLIC.
--
-- Raises: 42501.
-- Notes:  A restore without privileges opens every function to PUBLIC. Otherwise PostgreSQL has
--         already checked the caller, which may be an application's own SECURITY DEFINER function.
--         current_user is the owner here.
create or replace function _check_caller(called regproc)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  caller name;
begin
  if not has_function_privilege('public', called, 'execute') then
    return;
  end if;
  caller := coalesce(nullif(current_setting('role'), 'none')::name, session_user);
  if not pg_has_role(caller, current_user, 'usage') and not exists (
    select
    from _role_capabilities() r
    join _capabilities() c on c.capability = r.capability
    join pg_proc p on p.proname = c.name
    where p.oid = called and pg_has_role(caller, r.grantee, 'usage'))
  then
    raise exception 'permission denied for function %', called
      using errcode = '42501',
        detail = format('role "%s" does not have the required capability', caller),
        hint = format('The function is open to PUBLIC, as after a restore without privileges. As '
          'the owner of the schema, run: select %I.repair();', current_schema());
  end if;
end
$$;
