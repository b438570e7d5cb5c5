-- _reader_findings: returns a finding of doctor for each role that can read payloads without the
-- capability observer or admin.
--
-- Notes:  Backups and monitoring need such access, so the severity fails no deployment. Besides a
--         grant, it can come from a default privilege or from pg_read_all_data.
create or replace function _reader_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language plpgsql
stable
set search_path from current
set enable_seqscan = on
set jit = off
as $$
declare
  namespace constant oid := to_regnamespace(quote_ident(current_schema()))::oid;
  observers constant oid[] := array(
    select r.grantee from _role_capabilities() r where r.capability in ('observer', 'admin'));
  tables constant oid[] := array(
    select r.id
    from _schema_relations() r
    cross join lateral (
      select from pg_attribute a where a.attrelid = r.id and a.attname = 'payload' offset 0
    ) payload
    where r.is_own);
  -- _installation_findings reports the functions that are open to PUBLIC.
  functions constant oid[] := array(
    select f.id
    from _schema_functions() f
    where case when f.is_own and f.name in ('export_jobs', 'find_jobs', 'get_job', 'list_jobs')
      then not has_function_privilege('public', f.id, 'execute') end);
begin
  return query
  with candidates (name, subject) as (
    select 'public'::name, 'PUBLIC'
    union all
    select r.rolname, format('role "%s"', r.rolname)
    from pg_roles r
    -- current_user is the owner. A superuser has the privileges of every role.
    where not starts_with(r.rolname, 'pg_')
      and not pg_has_role(r.oid, current_user, 'usage')
      and not exists (select from unnest(observers) o (id) where pg_has_role(r.oid, o.id, 'usage'))
  ),
  readers as materialized (
    select c.name, c.subject
    from candidates c
    where case when has_schema_privilege(c.name, namespace, 'usage') then
      exists (
        select from unnest(tables) t (id)
        where has_column_privilege(c.name, t.id, 'payload', 'select'))
      or exists (
        select from unnest(functions) f (id) where has_function_privilege(c.name, f.id, 'execute'))
    end
  )
  select 'info', 'reads without capability', r.subject,
    'it can read the payloads of all jobs without the capability observer',
    'If that is not intended, revoke its SELECT and EXECUTE privileges on the queue''s objects, '
      'the default privileges that grant them, and its membership in pg_read_all_data.'
  from readers r
  -- Every role has the privileges of PUBLIC.
  where r.name = 'public' or not exists (select from readers p where p.name = 'public')
  order by r.name
  limit 100;
end
$$;
