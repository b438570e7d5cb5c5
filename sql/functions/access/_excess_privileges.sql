-- _excess_privileges: returns the privileges that exceed a role's capabilities and the read
-- privileges that a DBA may grant.
--
-- Notes:  Grantee 0 is PUBLIC. object is written as in _granted_privileges, or names a column, or
--         is the kind of object of a default privilege. held is true if only the grant option is in
--         excess. Default privileges for all schemas are left out: they can only be removed for all
--         schemas, and a migration revokes what they grant here before it commits.
--         Sequential scans are enabled as in _function_hashes.
create or replace function _excess_privileges()
returns table (grantee oid, kind text, object text, privilege text, held boolean)
language sql
stable
set search_path from current
set quote_all_identifiers = off
set enable_seqscan = on
set jit = off
as $$
  with installation as (
    select n.oid, n.nspowner from pg_namespace n where n.nspname = current_schema()
  ),
  grantable as (
    select x.grantee, f.object
    from _schema_functions() f
    cross join lateral aclexplode(f.acl) x
    where f.is_own and x.is_grantable
  ),
  granted as materialized (
    select distinct g.grantee, g.object, g.privilege from _granted_privileges() g where not g.reads
  ),
  excess as materialized (
    select x.*
    from (table granted except select * from _required_privileges()) x
    -- Unlike EXCEPT, this runs the subquery only if there is a row to test.
    where (x.grantee, x.object, x.privilege) not in (
      select u.grantee, p.object, p.privilege
      from _unrecorded_capabilities() u
      join _capability_privileges() p on p.capability = u.capability)
  )
  select x.grantee, split_part(x.object, ' ', 1), x.object, x.privilege, false from excess x
  union all
  select x.grantee, 'function', x.object, 'EXECUTE', true
  from (
    table grantable
    intersect
    select g.grantee, g.object from granted g
    except
    select e.grantee, e.object from excess e
  ) x
  union
  select x.grantee, 'column', format('column %I.%I', x.table_name, x.column_name), x.privilege,
    false
  from _column_write_privileges() x
  union
  select x.grantee, 'default',
    case d.defaclobjtype when 'r' then 'tables' when 'S' then 'sequences' else 'routines' end,
    x.privilege_type, false
  from installation n
  join pg_default_acl d on d.defaclnamespace = n.oid and d.defaclrole = n.nspowner
  cross join lateral aclexplode(d.defaclacl) x
  where d.defaclobjtype in ('r', 'S', 'f')
    and x.grantee <> n.nspowner
    and x.privilege_type <> 'SELECT'
$$;
