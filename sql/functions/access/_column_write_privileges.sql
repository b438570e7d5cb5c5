-- _column_write_privileges: returns the privileges other than SELECT that were granted on columns
-- of the queue's tables and views.
--
-- Notes:  Grantee 0 is PUBLIC. No capability gives such a privilege.
create or replace function _column_write_privileges()
returns table (grantee oid, table_name name, column_name name, privilege text)
language sql
stable
set search_path from current
set jit = off
as $$
  select distinct x.grantee, r.name, a.attname, x.privilege_type
  from _schema_relations() r
  cross join lateral (
    select t.attname, t.attacl from pg_attribute t
    where t.attrelid = r.id and not t.attisdropped
    offset 0
  ) a
  cross join lateral aclexplode(a.attacl) x
  where r.is_own and x.grantee <> r.owner and x.privilege_type <> 'SELECT'
$$;
