"""No function depends on what its session has run before."""

import psycopg
import pytest

from support.install.upgrade import RETIRED
from support.schema.record_lint import problems
from support.schema.schema_lint import SCHEMA

# The fields that these functions read have the same types in every source.
ACCEPTED = {
    ("_advance_heads", "first_ready has several sources"),
    ("_choose_candidates", "front has several sources"),
    ("_lease_in_rounds", "chosen has several sources"),
}

DEFINITIONS = """
    select proname, pg_get_functiondef(p.oid)
    from pg_proc p join pg_language l on l.oid = prolang and lanname = 'plpgsql'
    where pronamespace = %s::regnamespace and proname <> all (%s)"""

SAMPLE = """
    create function sample(flag boolean) returns void language plpgsql as $$
    declare r record; begin
    {}
    end $$"""
ASSIGN, USE = "select 1 as a into r;", "if flag or r.a = 1 then null; end if;"


def findings(conn):
    rows = conn.execute(DEFINITIONS, [SCHEMA, RETIRED]).fetchall()
    assert rows
    return {(name, problem) for name, text in rows for _, problem in problems(text)}


def test_the_schema(conn):
    assert findings(conn) == ACCEPTED


def test_the_router(cluster, connect):
    assert findings(connect(cluster.dsn)) == set()


@pytest.mark.parametrize(
    "body",
    [
        f"if not flag then {ASSIGN} end if; {USE}",
        f"if flag then null; elsif true then {ASSIGN} else {ASSIGN} end if; {USE}",
        f"while not flag loop {ASSIGN} exit; end loop; {USE}",
        f"loop exit when flag; {ASSIGN} exit; end loop; {USE}",
        f"<<a>> loop loop exit a when flag; exit; end loop; {ASSIGN} exit; end loop; {USE}",
        f"begin assert not flag; {ASSIGN} exception when assert_failure then null; end; {USE}",
        f"if flag then select 1::bigint as a into r;\nelse {ASSIGN} end if; perform r.a;",
    ],
)
@pytest.mark.fresh
def test_a_function_that_depends_on_its_session_is_reported(connect, body):
    new, used = connect(), connect()
    new.execute(SAMPLE.format(body))
    used.execute("select sample(false)")

    assert succeeds(new) != succeeds(used)
    assert problems(SAMPLE.format(body))


def succeeds(conn):
    try:
        conn.execute("select sample(true)")
    except (psycopg.errors.ObjectNotInPrerequisiteState, psycopg.errors.DatatypeMismatch):
        return False
    return True


@pytest.mark.parametrize(
    "body",
    [
        f"{ASSIGN} {USE}",
        f"if flag then return; else {ASSIGN} end if; {USE}",
        f"for r in select 1 as a where false loop null; end loop; {USE}",
        f"loop {ASSIGN} exit when flag; end loop; {USE}",
    ],
)
@pytest.mark.fresh
def test_a_record_that_is_always_assigned_is_accepted(connect, body):
    conn = connect()
    conn.execute(SAMPLE.format(body))

    assert succeeds(conn)
    assert problems(SAMPLE.format(body)) == []
