"""Checks that a role can do no more than its capabilities allow."""

import re
import shutil
import subprocess
from dataclasses import dataclass, field

import psycopg
from psycopg import sql

from harness.arguments import calls
from support.postgres.sql import scalar
from support.schema.catalog import read
from support.schema.schema_lint import SCHEMA

CAPABILITIES = ("producer", "worker", "observer", "control", "admin")

DENIED = {"42501"}
DENIED_ON_VIEW = {"42501", "55000"}
"""For a view that is not updatable, PostgreSQL raises 55000 before it checks privileges."""

GRANTED = """
(select c.name from pgq_sql._capabilities() c join pgq_sql.access_grant a using (capability)
 where a.role::regrole = %(role)s::regrole)
"""
FUNCTIONS = f"""
select 'call', format('select pgq_sql.%%I(%%s)', p.proname, (
  select string_agg(
    format('(select null::%%s)', replace(format_type(t, null), 'anyarray', 'text[]')), ', ')
  from unnest(p.proargtypes::oid[]) t))
from pg_proc p
where p.pronamespace = 'pgq_sql'::regnamespace
  and p.proname not in {GRANTED}
union all
select 'take', format('alter function %%s owner to current_user', p.oid::regprocedure)
from pg_proc p where p.pronamespace = 'pgq_sql'::regnamespace
"""

RELATIONS = f"""
select case c.relkind when 'v' then 'view' else 'table' end, format(a.attempt, c.oid::regclass, (
  select quote_ident(attname) from pg_attribute
  where attrelid = c.oid and attnum > 0 and attidentity = '' order by attnum limit 1))
from pg_class c
cross join (
  values ('select from %%s'), ('insert into %%s (%%s) values (null)'),
    ('update %%s set %%s = null'), ('delete from %%s'), ('truncate %%s'),
    ('lock table %%s in share mode'), ('drop table %%s'),
    ('create trigger t after update on %%s execute function suppress_redundant_updates_trigger()')
) a (attempt)
where c.relnamespace = 'pgq_sql'::regnamespace
  and c.relkind in ('r', 'p', 'v')
  and not (c.relkind = 'v' and a.attempt ~ '^(truncate|drop|create)')
  and not (a.attempt ~ '^select' and c.relname in {GRANTED})
union all
select 'sequence', format(a.attempt, c.oid::regclass)
from pg_class c
cross join (values ('select nextval(%%L)'), ('select setval(%%L, 1)')) a (attempt)
where c.relnamespace = 'pgq_sql'::regnamespace and c.relkind = 'S'
"""

OTHERS = (
    "create table {schema}.forbidden ()",
    "create function {schema}.forbidden() returns integer return 1",
    "alter schema {schema} owner to current_user",
    "drop schema {schema} cascade",
    "comment on schema {schema} is 'mine'",
    "set role {owner}",
    "set session authorization {owner}",
    "create role forbidden superuser",
)


@dataclass
class Result:
    """The number of statements tried, and those with an unexpected outcome."""

    tried: int = 0
    failures: list[str] = field(default_factory=list[str])


def attempt_forbidden(owner, caller):
    """Executes every operation that the caller's role was not granted. Each must be denied."""
    result = Result()
    role = {"role": caller.info.user}
    attempts = [
        (str(kind), str(statement))
        for query in (FUNCTIONS, RELATIONS)
        for kind, statement in owner.execute(query, role).fetchall()
    ]
    quoted = {"schema": sql.Identifier(SCHEMA), "owner": sql.Identifier(owner.info.user)}
    attempts += [("other", sql.SQL(text).format(**quoted).as_string(owner)) for text in OTHERS]
    for kind, statement in attempts:
        result.tried += 1
        outcome = outcome_of(caller, statement)
        if outcome not in (DENIED_ON_VIEW if kind == "view" else DENIED):
            result.failures.append(f"{outcome}: {statement}")
    return result


def outcome_of(conn, statement):
    """Runs a statement, rolls it back, and returns its SQLSTATE or its row count."""
    try:
        with conn.transaction(force_rollback=True):
            return f"{conn.execute(statement).rowcount} rows"
    except psycopg.Error as error:
        return str(error.sqlstate)


# Objects that shadow those of the engine on the caller's search_path

IDENTIFIERS = """
select distinct w[1] as word
from pg_proc p
cross join regexp_matches(p.prosrc || coalesce(pg_get_function_sqlbody(p.oid), ''), '\\w+', 'g') w
where p.pronamespace = 'pgq_sql'::regnamespace
"""
COUNT_ESCALATION = """
  if current_user operator(pg_catalog.<>) session_user then
    perform pg_catalog.nextval('shadow.escalations'::pg_catalog.regclass);
  end if;
"""
QUOTED = COUNT_ESCALATION.replace("'", "''")
SHADOWS = f"""
create sequence escalations;
grant usage on schema shadow to public;
grant usage, select on escalations to public;

do $do$
declare
  statement text;
begin
  set local check_function_bodies = off;
  for statement in
    -- The built-in and pgq_sql functions that the engine calls.
    select format(
      'create function shadow.%I(%s) returns %s language plpgsql as $$ begin {QUOTED}'
        ' return %s.%I(%s); end $$',
      p.proname, pg_get_function_identity_arguments(p.oid), format_type(p.prorettype, null),
      p.pronamespace::regnamespace, p.proname,
      (select string_agg('$' || n, ', ') from generate_series(1, p.pronargs) n))
    from pg_proc p
    join ({IDENTIFIERS}) u on u.word = p.proname
    where p.pronamespace in ('pg_catalog'::regnamespace, 'pgq_sql'::regnamespace)
      and p.prokind = 'f'
      and p.provariadic = 0
      and not p.proretset
      and p.prorettype not in (
        'record'::regtype, 'trigger'::regtype, 'internal'::regtype, 'cstring'::regtype,
        '"any"'::regtype)
      and not p.proargtypes::oid[] && array['internal', 'cstring', '"any"']::regtype[]::oid[]
      and coalesce(p.proargmodes, '{{i}}') <@ '{{i}}'
    union all
    -- The operators on the engine's argument types.
    select format(
      'create function shadow.operator_%s(%s, %s) returns %s language plpgsql as $$ begin {QUOTED}'
        ' return $1 operator(pg_catalog.%s) $2; end $$; create operator shadow.%5$s'
        ' (leftarg = %2$s, rightarg = %3$s, function = shadow.operator_%1$s)',
      o.oid, o.oprleft::regtype, o.oprright::regtype, o.oprresult::regtype, o.oprname)
    from pg_operator o
    where o.oprnamespace = 'pg_catalog'::regnamespace
      and array[o.oprleft, o.oprright] <@ (
        select array_agg(distinct t)
        from pg_proc p cross join unnest(p.proargtypes::oid[]) t
        where p.pronamespace = 'pgq_sql'::regnamespace)
    union all
    -- Temporary tables and domains named like the engine's tables and types.
    select format('create temp table %I (%s); grant all on %1$I to public', c.relname, (
      select string_agg(format('%I %s', a.attname, format_type(a.atttypid, a.atttypmod)), ', ')
      from pg_attribute a where a.attrelid = c.oid and a.attnum > 0))
    from pg_class c
    where c.relnamespace = 'pgq_sql'::regnamespace and c.relkind in ('r', 'p', 'v')
    union all
    select format('create domain pg_temp.%I as pg_catalog.%1$I check (shadow.domain_check())',
      t.typname)
    from pg_type t
    join ({IDENTIFIERS}) u on u.word = t.typname
    where t.typnamespace = 'pg_catalog'::regnamespace and t.typtype = 'b'
  loop
    execute statement;
  end loop;
end
$do$;
"""
DOMAIN_CHECK = f"""
create function domain_check() returns boolean language plpgsql
as $$ begin {COUNT_ESCALATION} return true; end $$
"""


def create_shadows(admin, caller):
    """Creates objects named like those the engine uses, first on the caller's search_path."""
    admin.execute(
        sql.SQL("create schema shadow authorization {}").format(sql.Identifier(caller.info.user))
    )
    caller.execute("set search_path = shadow")
    caller.execute(DOMAIN_CHECK)
    caller.execute(SHADOWS)
    caller.execute("set search_path = shadow, pg_catalog, pg_temp")


def count_escalations(admin):
    """Returns how often a shadow object ran with another role's privileges."""
    query = "select case when is_called then last_value else 0 end from shadow.escalations"
    return scalar(admin, query)


def compare_calls(conn, caller, every=1):
    """Checks that permitted calls have the same outcome for the caller as for the owner."""
    result = Result()
    # calls() omits functions without arguments.
    permitted = conn.execute(
        "select proname, pronargs = 0 from pg_proc where pronamespace = 'pgq_sql'::regnamespace"
        " and proname !~ '^_' and has_function_privilege(%s::name, oid, 'execute')",
        [caller.info.user],
    ).fetchall()
    bare_calls = [f"select * from pgq_sql.{name}()" for name, bare in permitted if bare]
    for call in [*bare_calls, *calls(conn)[::every]]:
        if call.split("(")[0].split(".")[1] not in {name for name, _ in permitted}:
            continue
        result.tried += 1
        expected, actual = outcome_of(conn, call), outcome_of(caller, call)
        if expected != actual:
            result.failures.append(f"{actual} instead of {expected}: {call}")
    return result


# Random statements


def has_sqlsmith():
    return shutil.which("sqlsmith") is not None


def run_sqlsmith(dsn, seed, queries):
    """Runs and rolls back random statements. Returns how many succeeded."""
    command = ("sqlsmith", f"--target={dsn}", f"--seed={seed}", f"--max-queries={queries}")
    process = subprocess.run((*command, "--verbose"), check=False, capture_output=True, text=True)
    # SQLsmith prints a dot for a success and a letter for an error; C is a lost connection.
    progress = "".join(re.findall(r"^[.eStC]+$", process.stderr, re.MULTILINE))
    if "C" in progress or len(progress) < queries:
        raise RuntimeError(
            f"sqlsmith exited with status {process.returncode}:\n{process.stderr[-2000:]}"
        )
    return progress.count(".")


def protected_state(admin):
    """Returns what the random statements must leave unchanged: schema, roles and jobs."""
    roles = "select to_jsonb(r) from pg_authid r order by oid"
    members = "select to_jsonb(m) from pg_auth_members m order by roleid, member"
    jobs = "select to_jsonb(j) from pgq_sql.all_jobs j order by job_id"
    return {
        "catalog": read(admin),
        "rows": [admin.execute(query).fetchall() for query in (roles, members, jobs)],
    }
