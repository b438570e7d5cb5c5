-- Ends a downgrade to base: drops the version table, and the schema unless it has other objects or
-- its comment declares it as shared.
do $$
declare
  target constant text := current_setting('pgq_install.schema');
  namespace constant oid := (select oid from pg_namespace where nspname = target);
  version_table constant regclass := to_regclass(format('%I.alembic_version', target));
  schema_comment constant text := obj_description(namespace, 'pg_namespace');
begin
  perform set_config('pgq_install.former_name', '', true);
  if version_table is not null then
    execute format('drop table %s', version_table);
  end if;
  if starts_with(schema_comment, 'The job queue pgq_sql:') then
    execute format('comment on schema %I is null', target);
  end if;
  if starts_with(schema_comment, 'Shared with pgq_sql') then
    raise notice 'schema % stays: its comment declares it as shared', quote_ident(target);
    return;
  end if;
  begin
    execute format('drop schema %I', target);
  exception when dependent_objects_still_exist then
    raise notice 'schema % stays: it holds objects that are not the queue''s', quote_ident(target);
  end;
end $$;
