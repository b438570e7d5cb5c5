-- _capability_privileges: returns the privileges that each capability consists of, with objects
-- written as in _granted_privileges.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _capability_privileges()
returns table (capability text, name text, object text, privilege text)
language sql
stable
set search_path from current
set quote_all_identifiers = off
as $$
  select c.capability, c.name, format('function %s', p.oid::regprocedure), 'EXECUTE'
  from _capabilities() c
  join pg_proc p on p.oid = to_regproc(quote_ident(c.name))
  where c.kind = 'function'
  union all
  select c.capability, c.name, format('table %I', c.name), 'SELECT'
  from _capabilities() c
  where c.kind = 'view'
  union all
  select distinct c.capability, '', format('schema %I', current_schema()), 'USAGE'
  from _capabilities() c
$$;
