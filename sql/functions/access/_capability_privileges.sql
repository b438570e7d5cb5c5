-- _capability_privileges: returns the privileges that each capability consists of, with objects
-- written as in _granted_privileges.
create or replace function _capability_privileges()
returns table (capability text, name text, object text, privilege text)
language sql
stable
set search_path from current
set quote_all_identifiers = off
as $$
  with functions as materialized (
    select split_part(o.name, '(', 1) as name, to_regprocedure(o.name) as id
    from _own_objects() o
    where o.kind = 'function' and not starts_with(o.name, '_') or o.name = '_now()'
  )
  select c.capability, c.name, format('function %s', f.id), 'EXECUTE'
  from _capabilities() c
  join functions f on f.name = c.name
  where c.kind = 'function' and f.id is not null
  union all
  select c.capability, c.name, format('table %I', c.name), 'SELECT'
  from _capabilities() c
  where c.kind = 'view'
  union all
  select distinct c.capability, '', format('schema %I', current_schema()), 'USAGE'
  from _capabilities() c
$$;
