-- Gives the functions of a renamed schema its new name as their search_path. They would otherwise
-- fail, or use another installation that has taken the former name.
-- pgq_install.own_functions lists the functions of all releases.
do $$
declare
  own_functions constant text[] := current_setting('pgq_install.own_functions')::text[];
  pinned record;
begin
  for pinned in
    select p.oid, p.oid::regprocedure::text as signature,
      md5(concat_ws('|', p.prosrc, p.prosecdef, p.provolatile, p.proconfig)) as hash
    from pg_proc p
    join pg_namespace n on n.oid = p.pronamespace
    where n.nspname = current_schema()
      and replace(p.oid::regprocedure::text, '"', '') = any (own_functions)
      and exists (select from unnest(p.proconfig) s where starts_with(s, 'search_path='))
  loop
    execute format('alter function %s set search_path from current', pinned.signature);
    -- The hash is that of _function_hashes. An edited function keeps its record, so that doctor
    -- still reports it.
    update routine r
    set hash = md5(concat_ws('|', p.prosrc, p.prosecdef, p.provolatile, p.proconfig))
    from pg_proc p
    where p.oid = pinned.oid and r.hash = pinned.hash
      and replace(r.signature, '"', '') = replace(pinned.signature, '"', '');
  end loop;
  perform set_config('pgq_install.former_name', '', true);
end $$;
