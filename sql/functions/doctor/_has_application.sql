-- _has_application: returns whether an application is known to share the schema, because it has a
-- table or view there, or a function that table routine records.
--
-- Locks:  none.
-- Raises: nothing.
create or replace function _has_application()
returns boolean
language sql
stable
set search_path from current
set jit = off
as $$
  select exists (select from _schema_relations() r where not r.is_own)
    or exists (
      select replace(r.signature, '"', '') from routine r
      except
      select o.name from _own_objects() o)
$$;
