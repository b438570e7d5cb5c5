-- _is_declared_shared: returns whether the schema's comment says that an application shares it.
create or replace function _is_declared_shared()
returns boolean
language sql
stable
set search_path from current
as $$
  select starts_with(coalesce(obj_description(n.oid, 'pg_namespace'), ''), _sharing_declaration())
  from pg_namespace n
  where n.nspname = current_schema()
$$;
