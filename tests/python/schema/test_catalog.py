"""The installed schema satisfies the rules of schema_lint, and each rule detects a violation."""

import psycopg
import pytest
from psycopg import sql

from support.guards import assert_lists
from support.schema.schema_lint import (
    RULES,
    SCHEMA,
    capability_mismatches,
    dynamic_sql,
    indexed_hot_columns,
    jit_with_disabled_plans,
    narrow_numbers,
    open_to_public,
    overloads,
    public_functions_as_invoker,
    raise_problems,
    replaced_clock,
    undocumented_errors,
    unpinned_search_paths,
    unwanted_types,
    without_comment,
    without_identity,
)

PREPARE = "set search_path = pgq_sql, pg_temp"

# A public function that violates several rules.
BAD_FUNCTION = "create function sample(a int) returns void language plpgsql as $$ begin end $$"

VIOLATIONS = [
    (
        overloads,
        f"{BAD_FUNCTION}; create function sample(a text) returns int return 1",
        "sample has 2",
    ),
    (unpinned_search_paths, BAD_FUNCTION, "sample: search_path is None"),
    (
        unpinned_search_paths,
        f"{BAD_FUNCTION}; alter function sample set search_path = pg_temp, pgq_sql",
        "sample: search_path is pg_temp, pgq_sql",
    ),
    (
        unpinned_search_paths,
        f"{BAD_FUNCTION}; alter function sample set search_path = pgq_sql",
        "sample",
    ),
    (
        unpinned_search_paths,
        "alter function _watermark security definer",
        "_watermark: search_path is None",
    ),
    (jit_with_disabled_plans, "alter function _run_claim reset jit", "_run_claim does not set"),
    (open_to_public, BAD_FUNCTION, "function sample: EXECUTE"),
    (open_to_public, "grant usage on schema pgq_sql to public", "schema pgq_sql: USAGE"),
    (open_to_public, "grant select on jobs to public", "relation jobs: SELECT"),
    (open_to_public, "grant select (id) on job to public", "column job.id: SELECT"),
    (open_to_public, "create sequence s; grant usage on s to public", "relation s: USAGE"),
    (open_to_public, "create domain d as text", "type d: USAGE"),
    (public_functions_as_invoker, BAD_FUNCTION, "sample is not security definer"),
    (without_comment, BAD_FUNCTION, "function sample"),
    (without_comment, "create table sample (id bigint)", "relation sample"),
    (without_comment, "create view sample as select 1 as one", "column sample.one"),
    (
        undocumented_errors,
        "create function sample() returns void language plpgsql as"
        " $$ begin raise exception 'no code'; end $$",
        "sample: no documented SQLSTATE",
    ),
    (
        dynamic_sql,
        "create function sample(a text) returns void language plpgsql as"
        " $$ begin execute a; end $$",
        "sample executes dynamic SQL",
    ),
    (without_identity, "create table sample (id bigint)", "sample"),
    (narrow_numbers, "create function sample(job_id int) returns int return 1", "sample.job_id"),
    (narrow_numbers, "create function sample(out seq int) return 1", "sample.seq is integer"),
    (narrow_numbers, "create table sample (parent_id int)", "sample.parent_id is integer"),
    (narrow_numbers, "create table sample (a serial)", "sequence sample_a_seq is integer"),
    (unwanted_types, "create table sample (at timestamp)", "sample.at is timestamp"),
    (unwanted_types, "create table sample (name varchar(20))", "sample.name is varchar"),
    (
        replaced_clock,
        "create or replace function _now() returns timestamptz language sql"
        " as $$ select current_setting('test.now')::timestamptz $$",
        "_now() is:  select current_setting",
    ),
    (indexed_hot_columns, "create index sample on job (id, lease_until)", "contains lease_until"),
    (indexed_hot_columns, "create index sample on job (id) include (token)", "contains token"),
    (indexed_hot_columns, "create index sample on job (id) where worker is null", "worker"),
    (indexed_hot_columns, "create index sample on job ((attempt + 1))", "contains attempt"),
    (capability_mismatches, BAD_FUNCTION, "function sample is in no capability"),
    (capability_mismatches, "create view sample as select 1", "view sample is in no capability"),
    (
        capability_mismatches,
        "drop function sweep",
        "function sweep is in the matrix and does not exist",
    ),
    (
        capability_mismatches,
        "create or replace function _capabilities()"
        " returns table (name text, kind text, capability text) language sql"
        " as $$ values ('claim', 'function', 'anyone'), ('ack', 'function', 'owner'),"
        " ('ack', 'function', 'worker') $$",
        "claim: unknown capability anyone",
    ),
]


@pytest.fixture(scope="module")
def installed(server, template):
    """One database for the module. Rules only read, and violations are rolled back."""
    with (
        server.database(template) as name,
        psycopg.connect(server.dsn(name, server.owner), autocommit=True) as conn,
    ):
        yield conn


@pytest.mark.parametrize("rule", RULES, ids=lambda rule: rule.__name__)
@pytest.mark.core
def test_rule_holds(rule, installed):
    found = rule(installed)
    assert not found, "\n".join([str(rule.__doc__), *found])


@pytest.mark.parametrize(
    ("rule", "violation", "expected"),
    VIOLATIONS,
    ids=[f"{p[0].__name__}-{n}" for n, p in enumerate(VIOLATIONS)],
)
def test_rule_catches(rule, violation, expected, installed):
    before = rule(installed)
    with installed.transaction(force_rollback=True):
        installed.execute(f"{PREPARE}; {violation}")
        found = [line for line in rule(installed) if line not in before]
    assert any(expected in line for line in found), found


def test_every_rule_has_a_violation():
    assert_lists("VIOLATIONS in this file", {rule for rule, _, _ in VIOLATIONS}, RULES)


@pytest.mark.parametrize(
    "body",
    [
        "begin raise exception using errcode = 'JQ001', message = 'no such queue'; end",
        "begin raise exception 'no such job' using errcode = 'JQ003', hint = 'a; b'; end",
        "begin raise sqlstate '22023' using message = 'bad -- not a comment'; end",
        "begin raise notice 'Anything'; end",
        "begin raise exception '%', sqlerrm using errcode = sqlstate, detail = item; end",
        "begin perform 1; exception when others then raise; end",
        "-- raise exception 'in a comment'\nbegin end",
        "begin perform 'raise exception'; end",
    ],
)
def test_good_raise(body):
    assert list(raise_problems(body)) == []


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("begin raise exception 'no code'; end", "no documented SQLSTATE"),
        ("begin raise exception 'x' using errcode = 'P0001'; end", "no documented SQLSTATE"),
        ("begin raise exception 'x' using errcode = code; end", "no documented SQLSTATE"),
        ("begin RAISE 'a default level' using hint = 'x'; end", "no documented SQLSTATE"),
        ("begin raise sqlstate 'XX000' using message = 'x'; end", "no documented SQLSTATE"),
        ("begin raise exception using errcode = 'JQ001'; end", "no literal message"),
        ("begin raise exception 'Shout' using errcode = 'JQ001'; end", "begins with a capital"),
        ("begin if true then raise exception 'x'; end if; end", "no documented SQLSTATE"),
    ],
)
def test_bad_raise(body, expected):
    problems = list(raise_problems(body))
    assert len(problems) == 1
    assert expected in problems[0]


def test_role_without_capabilities_has_no_access(as_role, conn):
    unprivileged = as_role()
    with pytest.raises(psycopg.errors.InsufficientPrivilege):
        unprivileged.execute("select pgq_sql.sweep()")

    # USAGE on the schema gives no access to its objects.
    conn.execute(
        sql.SQL("grant usage on schema {} to {}").format(
            sql.Identifier(SCHEMA), sql.Identifier(unprivileged.info.user)
        )
    )
    reachable = unprivileged.execute(
        """
        select 'function ' || proname from pg_proc
        where pronamespace = %(schema)s::regnamespace and has_function_privilege(oid, 'execute')
        union all
        select 'relation ' || relname from pg_class
        where relnamespace = %(schema)s::regnamespace and relkind in ('r', 'p', 'v', 'm')
          and (has_table_privilege(oid, 'select, insert, update, delete, truncate')
            or has_table_privilege(oid, 'references, trigger')
            or has_any_column_privilege(oid, 'select, insert, update, references'))
        union all
        select 'sequence ' || relname from pg_class
        where relnamespace = %(schema)s::regnamespace
          and case when relkind = 'S' then has_sequence_privilege(oid, 'usage, select, update') end
        """,
        {"schema": SCHEMA},
    ).fetchall()
    assert reachable == []
    with pytest.raises(psycopg.errors.InsufficientPrivilege):
        unprivileged.execute("select pgq_sql.sweep()")
    with pytest.raises(psycopg.errors.InsufficientPrivilege):
        unprivileged.execute("select * from pgq_sql.jobs")


@pytest.mark.parametrize("capability", ["producer", "worker", "observer", "control", "admin"])
def test_capability_grants_exactly_its_objects(capability, as_role, conn):
    granted = conn.execute(
        "select kind, name from pgq_sql._capabilities() c where c.capability = %s order by 1, 2",
        [capability],
    ).fetchall()
    holder = as_role(capability)
    reachable = holder.execute(
        """
        select 'function', proname::text from pg_proc
        where pronamespace = %(schema)s::regnamespace and has_function_privilege(oid, 'execute')
        union all
        select case relkind when 'v' then 'view' else 'table' end, relname from pg_class
        where relnamespace = %(schema)s::regnamespace and relkind in ('r', 'p', 'v', 'm')
          and (has_table_privilege(oid, 'select') or has_any_column_privilege(oid, 'select'))
        union all
        select 'changeable', relname from pg_class
        where relnamespace = %(schema)s::regnamespace and relkind in ('r', 'p', 'v', 'm')
          and (has_table_privilege(oid, 'insert, update, delete, truncate')
            or has_any_column_privilege(oid, 'insert, update'))
        order by 1, 2
        """,
        {"schema": SCHEMA},
    ).fetchall()
    assert granted
    assert reachable == granted


def test_each_capability_can_query_its_views(conn, as_role):
    """A view runs its functions with the privileges of the reader."""
    granted = conn.execute(
        "select capability, array_agg(name) from pgq_sql._capabilities()"
        " where kind = 'view' group by 1"
    ).fetchall()
    assert granted
    for capability, views in granted:
        reader = as_role(capability)
        for view in views:
            assert reader.execute(f"table pgq_sql.{view}").fetchall() == []
