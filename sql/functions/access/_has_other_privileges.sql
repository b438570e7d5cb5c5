-- _has_other_privileges: returns whether a role was granted a privilege on an object of an
-- application that shares the schema.
create or replace function _has_other_privileges(role oid)
returns boolean
language sql
stable
set search_path from current
set jit = off
as $$
  with relations as (select r.id, r.acl from _schema_relations() r where not r.is_own)
  select exists (
    select
    from (
      select f.acl from _schema_functions() f where not f.is_own
      union all
      select r.acl from relations r
      union all
      select a.attacl from relations r join pg_attribute a on a.attrelid = r.id
    ) o
    cross join lateral aclexplode(o.acl) x
    where x.grantee = role)
$$;
