-- Ends a downgrade to base: drops the version table, and the schema if the installer has created it
-- and it has no other objects.
do $$
declare
  target constant text := current_setting('pgq_install.schema');
  namespace constant oid := (select oid from pg_namespace where nspname = target);
  version_table constant regclass := to_regclass(format('%I.alembic_version', target));
  -- postlude.sql records a given schema in that comment, unless the role cannot create schemas.
  is_given constant boolean := current_setting('pgq_install.schema_is_given')::boolean
    or starts_with(coalesce(obj_description(version_table, 'pg_class'), ''), 'The schema existed')
    or not has_database_privilege(current_database(), 'create');
begin
  perform set_config('pgq_install.former_name', '', true);
  if version_table is not null then
    execute format('drop table %s', version_table);
  end if;
  if starts_with(obj_description(namespace, 'pg_namespace'), 'The job queue pgq_sql:') then
    execute format('comment on schema %I is null', target);
  end if;
  if is_given then
    raise notice 'schema % stays: the installer has not created it', quote_ident(target);
    return;
  end if;
  begin
    execute format('drop schema %I', target);
  exception when dependent_objects_still_exist then
    raise notice 'schema % stays: it holds objects that are not the queue''s', quote_ident(target);
  end;
end $$;
