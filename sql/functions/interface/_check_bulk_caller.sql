-- _check_bulk_caller: rejects a caller that has the capability control, but not admin.
--
-- Raises: 42501.
-- Notes:  A function that both may execute calls this unless its arguments name single jobs. A
--         caller with neither capability has come through an application's own SECURITY DEFINER
--         function. current_user is the owner here.
create or replace function _check_bulk_caller()
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  caller constant name := coalesce(nullif(current_setting('role'), 'none')::name, session_user);
begin
  if pg_has_role(caller, current_user, 'usage') then
    return;
  end if;
  if (
    select bool_or(r.capability = 'control') and not bool_or(r.capability = 'admin')
    from _role_capabilities() r
    where pg_has_role(caller, r.grantee, 'usage'))
  then
    raise exception 'permission denied to change jobs in bulk'
      using errcode = '42501',
        detail = format('role "%s" has the capability control, but not admin', caller),
        hint = 'Select the jobs by id, dedup key or external id.';
  end if;
end
$$;
