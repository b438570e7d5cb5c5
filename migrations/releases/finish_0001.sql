-- Ends a step to release 0001, in place of the last statement of routines.sql. That release's
-- _finish_release revokes every privilege that grant_access did not give, so this script grants
-- the read privileges again afterwards.
do $$
declare
  grants constant text[] := array(
    select format('grant %s on %s to %s%s', x.privilege_type, o.object,
      case x.grantee when 0 then 'public' else x.grantee::regrole::text end,
      case when x.is_grantable then ' with grant option' end)
    from pg_namespace n
    cross join lateral (
      select format('schema %I', n.nspname), n.nspacl, 'USAGE'
      union all
      select quote_ident(c.relname), c.relacl, 'SELECT' from pg_class c where c.relnamespace = n.oid
      union all
      select format('function %s', p.oid::regprocedure), p.proacl, 'EXECUTE'
      from pg_proc p
      join _capabilities() c on c.name = p.proname and c.capability = 'observer'
      where p.pronamespace = n.oid
    ) o (object, acl, privilege)
    cross join lateral aclexplode(o.acl) x
    where n.nspname = current_schema()
      and x.privilege_type = o.privilege
      and x.grantee <> n.nspowner
      and not (o.privilege = 'EXECUTE' and (x.grantee = 0 or x.grantee in (
        select b.grantee
        from pg_proc p
        cross join lateral aclexplode(p.proacl) b
        where p.pronamespace = to_regnamespace(quote_ident(current_schema()))
          and p.proname ~ '^_'
          and p.proname <> '_now'))));
  statement text;
begin
  perform _finish_release();
  foreach statement in array grants loop
    execute statement;
  end loop;
end $$;
