-- Collects the warnings of a first installation, before it creates an object.
do $$
declare
  namespace constant oid := (select oid from pg_namespace where nspname = current_schema());
  warnings text[] := current_setting('pgq_install.warnings')::text[];
begin
  if current_setting('pgq_install.had_objects')::boolean then
    warnings := warnings || format('schema %I is not empty. Give the queue a schema of its own if '
      'you can: a later release may need a name that your application uses', current_schema());
  end if;
  warnings := warnings || array(
    select format('schema %1$I was renamed from %2$I, and its functions now use the new '
      'installation. To repair it, run: pgq migrate --schema %1$L', n.nspname, current_schema())
    from pg_proc p
    join pg_namespace n on n.oid = p.pronamespace
    where p.proname = '_finish_release' and n.oid <> namespace
      and 'search_path=' || current_setting('search_path') = any (p.proconfig));
  perform set_config('pgq_install.warnings', warnings::text, true);
end $$;
