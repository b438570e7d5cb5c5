-- Precedes a migration that ends at a release before 0007, whose _finish_release revokes privileges
-- on every object of the schema. It saves those on the application's objects for postlude.sql.
-- pgq_install.own_functions and pgq_install.own_relations list the queue's objects.
do $$
declare
  namespace constant oid := (select oid from pg_namespace where nspname = current_schema());
  own_functions constant text[] := current_setting('pgq_install.own_functions')::text[];
  own_relations constant name[] := current_setting('pgq_install.own_relations')::name[];
  grants text[] := '{}';
  held record;
begin
  for held in
    with relations as (
      select c.*, format('%s %I', case c.relkind when 'S' then 'sequence' else 'table' end,
        c.relname) as object
      from pg_class c
      where c.relnamespace = namespace and c.relkind in ('r', 'p', 'v', 'S')
        and c.relname <> all (own_relations)
        -- The partitions of the history have generated names.
        and not exists (
          select from pg_inherits i join pg_class parent on parent.oid = i.inhparent
          where i.inhrelid = c.oid and parent.relname = any (own_relations))
    )
    select o.object, o.is_procedure, x.privilege_type || o.columns as privilege, x.is_grantable,
      case x.grantee when 0 then 'public' else x.grantee::regrole::text end as role
    from (
      select format('routine %s', (pg_identify_object('pg_proc'::regclass, p.oid, 0)).identity),
        '', p.proowner, coalesce(p.proacl, acldefault('f', p.proowner)), p.prokind = 'p'
      from pg_proc p
      where p.pronamespace = namespace
        and replace(p.oid::regprocedure::text, '"', '') <> all (own_functions)
      union all
      select r.object, '', r.relowner, r.relacl, false from relations r
      union all
      select r.object, format(' (%I)', a.attname), r.relowner, a.attacl, false
      from relations r
      join pg_attribute a on a.attrelid = r.oid and not a.attisdropped
    ) o (object, columns, owner, acl, is_procedure)
    cross join aclexplode(o.acl) x
    -- The migration cannot revoke a privilege on the object of another role, as of an extension.
    where x.grantee <> o.owner and pg_has_role(o.owner, 'usage')
  loop
    grants := grants || format('grant %s on %s to %s%s', held.privilege, held.object, held.role,
      case when held.is_grantable then ' with grant option' end);
    -- Those releases revoke ON FUNCTION, which fails for a procedure.
    if held.is_procedure then
      execute format('revoke all on %s from %s cascade', held.object, held.role);
    end if;
  end loop;
  perform set_config('pgq_install.grants', grants::text, true);
  if grants <> '{}' then
    perform set_config('pgq_install.warnings', array_append(
      current_setting('pgq_install.warnings')::text[],
      format('before release 0007, grant_access, revoke_access and repair revoke privileges on '
        'your own objects in schema %I. Upgrade to 0007 or later before you call them',
        current_schema()))::text, true);
  end if;
end $$;
