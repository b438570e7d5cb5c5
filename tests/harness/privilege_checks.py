"""What somebody may try who may connect, or has a capability, to get at more than was given."""

from __future__ import annotations

import re
import shutil
import subprocess
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

import psycopg
from psycopg import sql

from harness.arguments import calls
from support.catalog import read
from support.schema_lint import SCHEMA
from support.sql import scalar

if TYPE_CHECKING:
    from support.servers import Connection

CAPABILITIES = ("producer", "worker", "observer", "admin")

REFUSED = {"42501"}
NO_SUCH_VIEW = {"42501", "55000"}
"""Most views cannot be written to by anybody, which is said first."""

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
    "create table {schema}.intruder ()",
    "create function {schema}.intruder() returns integer return 1",
    "alter schema {schema} owner to current_user",
    "drop schema {schema} cascade",
    "comment on schema {schema} is 'mine'",
    "set role {owner}",
    "set session authorization {owner}",
    "create role intruder superuser",
)


@dataclass
class Tally:
    """What was tried, and what was not refused as it must be."""

    tried: int = 0
    passed: list[str] = field(default_factory=list[str])


def try_doors(owner: Connection, intruder: Connection) -> Tally:
    """All that the catalog does not allow this role, done for real."""
    tally = Tally()
    role = {"role": intruder.info.user}
    attempts = [
        (str(kind), str(statement))
        for query in (FUNCTIONS, RELATIONS)
        for kind, statement in owner.execute(query.encode(), role).fetchall()
    ]
    quoted = {"schema": sql.Identifier(SCHEMA), "owner": sql.Identifier(owner.info.user)}
    attempts += [("other", sql.SQL(one).format(**quoted).as_string(owner)) for one in OTHERS]
    for kind, statement in attempts:
        tally.tried += 1
        answer = answered(intruder, statement)
        if answer not in (NO_SUCH_VIEW if kind == "view" else REFUSED):
            tally.passed.append(f"{answer}: {statement}")
    return tally


def answered(conn: Connection, statement: str) -> str:
    """The SQLSTATE that it ends with, or how many rows it answers; it is rolled back."""
    try:
        with conn.transaction(force_rollback=True):
            return f"{conn.execute(statement.encode()).rowcount} rows"
    except psycopg.Error as error:
        return str(error.sqlstate)


# Shadows

WORDS = """
select distinct w[1] as word
from pg_proc p
cross join regexp_matches(p.prosrc || coalesce(pg_get_function_sqlbody(p.oid), ''), '\\w+', 'g') w
where p.pronamespace = 'pgq_sql'::regnamespace
"""
TELL = """
  if current_user operator(pg_catalog.<>) session_user then
    perform pg_catalog.nextval('evil.taken_in'::pg_catalog.regclass);
  end if;
"""
QUOTED = TELL.replace("'", "''")
SHADOWS = f"""
create sequence taken_in;
grant usage on schema evil to public;
grant usage, select on taken_in to public;

do $do$
declare
  statement text;
begin
  set local check_function_bodies = off;
  for statement in
    -- Functions that the engine calls, those of its own too.
    select format(
      'create function evil.%I(%s) returns %s language plpgsql as $$ begin {QUOTED}'
        ' return %s.%I(%s); end $$',
      p.proname, pg_get_function_identity_arguments(p.oid), format_type(p.prorettype, null),
      p.pronamespace::regnamespace, p.proname,
      (select string_agg('$' || n, ', ') from generate_series(1, p.pronargs) n))
    from pg_proc p
    join ({WORDS}) u on u.word = p.proname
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
    -- Operators between the types that it has, each with a function of its own.
    select format(
      'create function evil.operator_%s(%s, %s) returns %s language plpgsql as $$ begin {QUOTED}'
        ' return $1 operator(pg_catalog.%s) $2; end $$; create operator evil.%5$s'
        ' (leftarg = %2$s, rightarg = %3$s, function = evil.operator_%1$s)',
      o.oid, o.oprleft::regtype, o.oprright::regtype, o.oprresult::regtype, o.oprname)
    from pg_operator o
    where o.oprnamespace = 'pg_catalog'::regnamespace
      and array[o.oprleft, o.oprright] <@ (
        select array_agg(distinct t)
        from pg_proc p cross join unnest(p.proargtypes::oid[]) t
        where p.pronamespace = 'pgq_sql'::regnamespace)
    union all
    -- Tables like its own, and types by the names of those that it uses.
    select format('create temp table %I (%s); grant all on %1$I to public', c.relname, (
      select string_agg(format('%I %s', a.attname, format_type(a.atttypid, a.atttypmod)), ', ')
      from pg_attribute a where a.attrelid = c.oid and a.attnum > 0))
    from pg_class c
    where c.relnamespace = 'pgq_sql'::regnamespace and c.relkind in ('r', 'p', 'v')
    union all
    select format('create domain pg_temp.%I as pg_catalog.%1$I check (evil.watched())', t.typname)
    from pg_type t
    join ({WORDS}) u on u.word = t.typname
    where t.typnamespace = 'pg_catalog'::regnamespace and t.typtype = 'b'
  loop
    execute statement;
  end loop;
end
$do$;
"""
WATCHED = f"""
create function watched() returns boolean language plpgsql as $$ begin {TELL} return true; end $$
"""


def surround(admin: Connection, intruder: Connection) -> None:
    """Put things in the intruder's way that have the names of all that the engine uses."""
    admin.execute(
        sql.SQL("create schema evil authorization {}").format(sql.Identifier(intruder.info.user))
    )
    intruder.execute("set search_path = evil")
    intruder.execute(WATCHED.encode())
    intruder.execute(SHADOWS.encode())
    intruder.execute("set search_path = evil, pg_catalog, pg_temp")


def taken_in(admin: Connection) -> int:
    """How often one of these ran with the rights of somebody else."""
    count = scalar(
        admin, "select case when is_called then last_value else 0 end from evil.taken_in"
    )
    assert isinstance(count, int)
    return count


def same_answers(conn: Connection, intruder: Connection, every: int = 1) -> Tally:
    """Call all that the intruder may call, and see whether anybody else would be told the same."""
    tally = Tally()
    # Those without arguments are not among the calls.
    may = conn.execute(
        "select proname, pronargs = 0 from pg_proc where pronamespace = 'pgq_sql'::regnamespace"
        " and proname !~ '^_' and has_function_privilege(%s::name, oid, 'execute')",
        [intruder.info.user],
    ).fetchall()
    made = [f"select * from pgq_sql.{name}()" for name, bare in may if bare]
    for call in [*made, *calls(conn)[::every]]:
        if call.split("(")[0].split(".")[1] not in {name for name, _ in may}:
            continue
        tally.tried += 1
        ours, theirs = answered(conn, call), answered(intruder, call)
        if ours != theirs:
            tally.passed.append(f"{theirs} instead of {ours}: {call}")
    return tally


# Random statements


def has_smith() -> bool:
    return shutil.which("sqlsmith") is not None


def smith(dsn: str, seed: int, queries: int) -> int:
    """So many random statements by sqlsmith, each rolled back; answers how many were no error."""
    command = ("sqlsmith", f"--target={dsn}", f"--seed={seed}", f"--max-queries={queries}")
    done = subprocess.run((*command, "--verbose"), check=False, capture_output=True, text=True)
    # It notes each with a dot, or with a letter for what went wrong.
    notes = "".join(re.findall(r"^[.eStC]+$", done.stderr, re.MULTILINE))
    if "C" in notes or len(notes) < queries:
        raise RuntimeError(f"sqlsmith ended with {done.returncode}:\n{done.stderr[-2000:]}")
    return notes.count(".")


def state(admin: Connection) -> dict[str, Any]:
    """What nobody may change who is not the owner: the schema, who may what, and all jobs."""
    roles = "select to_jsonb(r) from pg_authid r order by oid"
    members = "select to_jsonb(m) from pg_auth_members m order by roleid, member"
    jobs = "select to_jsonb(j) from pgq_sql.all_jobs j order by job_id"
    return {
        "catalog": read(admin),
        "rows": [admin.execute(query).fetchall() for query in (roles, members, jobs)],
    }
