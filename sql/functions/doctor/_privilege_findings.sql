-- _privilege_findings: returns a finding of doctor for each role that has excess privileges.
--
-- Notes:  The length of a hint does not depend on the number of tables or private functions. If it
--         must grant functions again, it does so in the transaction that revokes them, so that no
--         call of the role fails meanwhile. A REVOKE on a table also applies to its columns.
--         _installation_findings reports the public functions that are open to PUBLIC.
create or replace function _privilege_findings()
returns table (severity text, finding text, subject text, detail text, hint text)
language sql
stable
set search_path from current
set quote_all_identifiers = off
set enable_seqscan = on
set jit = off
as $$
  with functions as materialized (select * from _schema_functions()),
  installation as materialized (
    select n.nspowner,
      exists (select from functions f where not f.is_own)
        or exists (select from _schema_relations() r where not r.is_own) as has_other_objects
    from pg_namespace n
    where n.nspname = current_schema()
  ),
  found as materialized (
    select x.*
    from _excess_privileges() x, installation n
    -- A grant adds nothing for a superuser or a role that inherits the owner's privileges.
    where (x.grantee = 0 or not pg_has_role(x.grantee, n.nspowner, 'usage'))
      -- An application needs its default privileges. A migration revokes what they give the queue.
      and not (x.kind = 'default' and (select _is_declared_shared()))
  ),
  excess as materialized (
    select x.*, case x.grantee when 0 then 'public' else x.grantee::regrole::text end as role
    from found x
    where x.grantee <> 0 or x.kind <> 'function' or not exists (
      select from found f
      where f.grantee = 0
        and f.object in (select p.object from _capability_privileges() p where p.name <> '_now'))
  ),
  routines as materialized (
    select f.object,
      case when to_regproc(quote_ident(f.name)) = f.id
        then format('%I.%I', current_schema(), f.name)
        else (pg_identify_object('pg_proc'::regclass, f.id, 0)).identity
      end as name
    from functions f
    where f.is_own
  ),
  callers as materialized (
    select x.grantee, x.role, count(*) > 10 as revoke_all,
      string_agg(r.name, ', ' order by r.name) as names,
      string_agg(r.name, ', ' order by r.name) filter (where x.held) as held_names
    from excess x
    join routines r on r.object = x.object
    group by x.grantee, x.role
  ),
  kept as (
    select k.grantee, string_agg(r.name, ', ' order by r.name) as names
    from (
      select g.grantee, g.object from _granted_privileges() g
      except
      select x.grantee, x.object from excess x where not x.held
    ) k
    join routines r on r.object = k.object
    group by k.grantee
  ),
  statements (grantee, step, statement) as (
    select x.grantee, 1,
      format('revoke %s on %s %I from %s cascade;',
        lower(string_agg(distinct x.privilege, ', ' order by x.privilege)),
        o.objects, current_schema(), x.role)
    from excess x
    join (
      values ('schema', 'schema'), ('sequence', 'all sequences in schema'),
        ('table', 'all tables in schema'), ('column', 'all tables in schema')
    ) o (kind, objects) on o.kind = x.kind
    group by x.grantee, x.role, o.objects
    union all
    select x.grantee, 2,
      format('alter default privileges for role %I in schema %I revoke %s on %s from %s;',
        (select pg_get_userbyid(n.nspowner) from installation n),
        current_schema(), lower(string_agg(x.privilege, ', ' order by x.privilege)), x.object,
        x.role)
    from excess x
    where x.kind = 'default'
    group by x.grantee, x.role, x.object
    union all
    select c.grantee, 3,
      format(case when s.regranted is null then 'revoke execute on %1$s from %2$s cascade;'
          else 'begin; revoke execute on %1$s from %2$s cascade; '
            'grant execute on routine %3$s to %2$s; commit;'
        end, s.revoked, c.role, s.regranted)
    from callers c
    left join kept k on k.grantee = c.grantee
    cross join lateral (
      select format('all routines in schema %I', current_schema()), k.names where c.revoke_all
      union all
      select 'routine ' || c.names, c.held_names where not c.revoke_all
    ) s (revoked, regranted)
  ),
  counts as (
    select x.grantee, x.kind, count(distinct x.object) as objects
    from excess x
    group by x.grantee, x.kind
  )
  select 'warning', 'excess privileges',
    case d.grantee when 0 then 'PUBLIC' else format('role "%s"', pg_get_userbyid(d.grantee)) end,
    'no capability gives its privileges on ' || d.objects,
    -- An application whose privileges were granted by hand would stop working.
    'If the role uses the queue, first give it capabilities with grant_access. ' || case
      -- A statement on all objects of the schema would include those of the application.
      when (select n.has_other_objects from installation n) then concat(
        case when h.for_defaults is null then 'As the owner of the schema, run: '
          else format('If your application needs the default privileges, begin the schema''s '
            'comment with "%s". Otherwise, connect as the owner of the schema and run: %s ',
            _sharing_declaration(), h.for_defaults)
        end,
        (select format('revoke grant option for execute on routine %s from %s cascade; ',
            c.held_names, c.role)
          from callers c where c.grantee = d.grantee and c.held_names is not null),
        format('select %I.repair();', current_schema()))
      else 'As the owner of the schema, run: ' || h.hint
    end
  from (
    select c.grantee, string_agg(
        case c.kind when 'schema' then 'the schema' when 'default' then 'future objects'
          else format('%s %s%s', c.objects, c.kind, case when c.objects > 1 then 's' end)
        end, ', ' order by c.kind) as objects
    from counts c
    group by c.grantee
  ) d
  join (
    select s.grantee, string_agg(s.statement, ' ' order by s.step, s.statement) as hint,
      string_agg(s.statement, ' ' order by s.statement) filter (where s.step = 2) as for_defaults
    from statements s
    group by s.grantee
  ) h on h.grantee = d.grantee
  order by 3
  limit 100
$$;
