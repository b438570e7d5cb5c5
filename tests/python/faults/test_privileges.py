"""Roles that try to get at more than they were given; `make lab ARGS=intruders` tries longer."""

from __future__ import annotations

from typing import TYPE_CHECKING, LiteralString

import psycopg
import pytest
from psycopg.conninfo import make_conninfo

from harness.privilege_checks import (
    CAPABILITIES,
    has_smith,
    same_answers,
    smith,
    state,
    surround,
    taken_in,
    try_doors,
)
from support.restore import goes_on, live, login
from support.sql import scalar

if TYPE_CHECKING:
    from collections.abc import Callable

    from support.fixtures import AsRole
    from support.servers import Connection


@pytest.mark.parametrize("capability", [None, *CAPABILITIES])
def test_what_is_not_granted_is_refused(
    capability: str | None, as_role: AsRole, conn: Connection
) -> None:
    tally = try_doors(conn, as_role(*filter(None, [capability])))
    assert tally.passed == []
    assert tally.tried > 500


def test_an_open_door_is_noticed(as_role: AsRole, conn: Connection) -> None:
    producer = as_role("producer")
    conn.execute("grant execute on function pgq_sql._release_keys_and_slots to public")
    conn.execute("grant delete on pgq_sql.mark to public")
    passed = try_doors(conn, producer).passed
    assert any(one.startswith("1 rows: select pgq_sql._release_keys_and_slots(") for one in passed)
    assert "0 rows: delete from pgq_sql.mark" in passed


@pytest.fixture
def intruder(as_role: AsRole, conn: Connection, admin: Connection) -> Connection:
    """With all capabilities, and with its own things by the names of all that the engine uses."""
    conn.execute("select pgq_sql.create_queue('q'), pgq_sql.enqueue('q')")
    made = as_role(*CAPABILITIES)
    surround(admin, made)
    return made


def test_no_function_is_taken_in(intruder: Connection, conn: Connection, admin: Connection) -> None:
    tally = same_answers(conn, intruder, every=3)
    assert tally.passed == []
    assert tally.tried > 500
    assert taken_in(admin) == 0


@pytest.mark.parametrize(
    "change",
    [
        "purge_queue reset search_path",
        # Without being named, pg_temp is searched first.
        "list_jobs set search_path = pgq_sql",
    ],
)
def test_one_that_is_taken_in_is_noticed(
    intruder: Connection, conn: Connection, admin: Connection, change: LiteralString
) -> None:
    conn.execute("alter function pgq_sql." + change)
    assert same_answers(conn, intruder, every=3).passed or taken_in(admin)


@pytest.mark.skipif(not has_smith(), reason="no sqlsmith on PATH")
def test_random_statements_change_nothing(
    conn: Connection, admin: Connection, role: Callable[[], str]
) -> None:
    conn.execute("select pgq_sql.create_queue('q'), pgq_sql.enqueue('q')")
    dsn = role()
    for capability in CAPABILITIES:
        conn.execute("select pgq_sql.grant_access(%s, %s)", [login(dsn)[0], capability])
    before = state(admin)
    assert smith(dsn, seed=1, queries=200) > 20
    assert state(admin) == before


SETTINGS = {
    "standard_conforming_strings": "off",
    "transform_null_equals": "on",
    "array_nulls": "off",
    "datestyle": "German, DMY",
    "intervalstyle": "sql_standard",
    "timezone": "Asia/Kolkata",
    "extra_float_digits": "-15",
    "quote_all_identifiers": "on",
    "enable_indexscan": "off",
}
"""Which any role may choose, and which change what a statement means or says."""


@pytest.mark.filterwarnings("ignore")
def test_settings_of_a_session_change_nothing(conn: Connection, role: Callable[[], str]) -> None:
    worker = role()
    for name, value in SETTINGS.items():
        conn.execute("select set_config(%s, %s, false)", [name, value])
    options = " ".join(f"-c {name}={value.replace(' ', '')}" for name, value in SETTINGS.items())
    before = live(conn, login(worker)[0])
    goes_on(conn, make_conninfo(worker, options=options), before)
    assert scalar(conn, "select outcome from enqueue('q', headers => '{}')") == "inserted"
    with pytest.raises(psycopg.errors.InvalidParameterValue):
        conn.execute("select publish('a b')")
