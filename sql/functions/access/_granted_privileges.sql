-- _granted_privileges: returns the privileges that roles other than the owner hold on the schema
-- and on the queue's objects.
--
-- Notes:  object is written as GRANT expects it. Grantee 0 is PUBLIC. reads marks the privileges
--         that a DBA may grant directly. EXECUTE is not one of them for PUBLIC, or for a role that
--         can execute private functions: it then comes from a default or from a grant on all
--         functions, which was not meant to expose payloads.
create or replace function _granted_privileges()
returns table (grantee oid, object text, privilege text, reads boolean)
language sql
stable
set search_path from current
set quote_all_identifiers = off
set jit = off
as $$
  with functions as materialized (select * from _schema_functions() f where f.is_own),
  blanket as materialized (
    select b.grantee
    from functions f
    cross join lateral aclexplode(f.acl) b
    where f.name ~ '^_' and f.name <> '_now'
  )
  select x.grantee, o.object, x.privilege_type,
    x.privilege_type = o.read_privilege
      and not (x.privilege_type = 'EXECUTE' and (x.grantee = 0 or x.grantee in (table blanket)))
  from (
    select f.object, f.owner, f.acl,
      case when f.name in (select c.name from _capabilities() c where c.capability = 'observer')
        then 'EXECUTE' else '' end
    from functions f
    union all
    select r.object, r.owner, r.acl, 'SELECT' from _schema_relations() r where r.is_own
    union all
    select format('schema %I', n.nspname), n.nspowner, n.nspacl, 'USAGE'
    from pg_namespace n where n.nspname = current_schema()
  ) o (object, owner, acl, read_privilege)
  cross join lateral aclexplode(o.acl) x
  where x.grantee <> o.owner
$$;
