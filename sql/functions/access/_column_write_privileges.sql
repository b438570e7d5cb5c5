-- _column_write_privileges: returns the privileges other than SELECT that were granted on columns.
--
-- Locks:  none.
-- Raises: nothing.
-- Notes:  Grantee 0 is PUBLIC. No capability gives such a privilege.
--         Sequential scans are enabled as in _function_hashes.
create or replace function _column_write_privileges()
returns table (grantee oid, table_name name, column_name name, privilege text)
language sql
stable
set search_path from current
set enable_seqscan = on
set jit = off
as $$
  select distinct x.grantee, c.relname, a.attname, x.privilege_type
  from pg_namespace n
  join pg_class c on c.relnamespace = n.oid and c.relkind in ('r', 'p', 'v')
  cross join lateral (
    select t.attname, t.attacl from pg_attribute t
    where t.attrelid = c.oid and not t.attisdropped
    offset 0
  ) a
  cross join lateral aclexplode(a.attacl) x
  where n.nspname = current_schema() and x.grantee <> c.relowner and x.privilege_type <> 'SELECT'
$$;
