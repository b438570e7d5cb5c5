-- _function_findings: returns doctor's findings about functions that were changed, added,
-- dropped or overloaded.
--
-- Notes:  The database has no copy of the released definitions, so the hint names the source file.
--         A function that is created again is open to PUBLIC until repair has run.
create or replace function _function_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language sql
stable
set search_path from current
set jit = off
as $$
  with differences as materialized (
    select coalesce(i.signature, r.signature) as signature, i.hash, r.hash as recorded_hash
    from _function_hashes() i
    full join routine r on r.signature = i.signature
    where i.hash is distinct from r.hash and exists (select from routine)
  ), overloads as materialized (
    -- _check_caller looks up a public function by its name alone.
    select substr(f.object, length('function ') + 1) as signature, f.name
    from _schema_functions() f
    where not f.is_own and f.name in (select i.name from _interface() i where i.kind = 'function')
  )
  select 'error', 'function changed', r.signature,
    case when r.recorded_hash is null then 'new since the release was installed'
      when r.hash is null then 'missing' else 'not as the release installed it' end,
    case when r.recorded_hash is null or not _is_own_function(r.signature)
      then format('Find out who made this change. If your application keeps its functions in this '
        'schema, begin the schema''s comment with "%s". To accept only this change, connect as the '
        'owner of the schema and run: %s', _sharing_declaration(),
        case when r.hash is null
          then format('delete from %I.routine where signature = %L;', current_schema(), r.signature)
          else format('insert into %I.routine values (%L, %L) on conflict (signature) '
            'do update set hash = excluded.hash;', current_schema(), r.signature, r.hash)
        end)
      when r.signature ~ '_(committed|edited)[(][)]$'
      then format('Find out why this trigger function changed. As the owner of the schema, set '
        'search_path to %I, pg_temp. Then repeat its definition from sql/tables of release %s with '
        'CREATE OR REPLACE, and call repair.', current_schema(), schema_version())
      else format('Find out why the function changed. To restore it, start psql as the owner of '
        'the schema in the folder below sql/ that has %1$s.sql of release %2$s (or of the '
        'last release that had this file), and run: '
        'begin; set local search_path = %3$I, pg_temp; %4$si %1$s.sql %4$s%4$s '
        'select %3$I.repair(); commit;',
        substring(r.signature from '([a-z0-9_]+)"?[(]'), schema_version(), current_schema(),
        -- A backslash in a literal would depend on standard_conforming_strings.
        chr(92))
    end
  from differences r
  -- An application that shares the schema adds and changes its own functions.
  where (_is_own_function(r.signature) or not (select _is_declared_shared()))
    and r.signature not in (select o.signature from overloads o)
  union all
  select 'error', 'function changed', o.signature, 'new since the release was installed',
    format('Calls of the queue''s function %s can fail, because its name is not unique. Rename '
      'this function, or move it to another schema.', o.name)
  from overloads o
$$;
