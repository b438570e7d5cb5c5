"""Roles cannot exceed their capabilities. `make lab ARGS=privileges` is the long form."""

import psycopg
import pytest
from psycopg.conninfo import make_conninfo

from harness.privilege_checks import (
    CAPABILITIES,
    attempt_forbidden,
    compare_calls,
    count_escalations,
    create_shadows,
    has_sqlsmith,
    protected_state,
    run_sqlsmith,
)
from support.install.restore import assert_queues_work, login, populate
from support.postgres.sql import scalar


@pytest.mark.parametrize("capability", [None, *CAPABILITIES])
def test_operations_that_were_not_granted_are_denied(capability, as_role, conn):
    result = attempt_forbidden(conn, as_role(*filter(None, [capability])))
    assert result.failures == []
    assert result.tried > 500


def test_an_excess_grant_is_detected(as_role, conn):
    producer = as_role("producer")
    conn.execute("grant execute on function pgq_sql._now to public")
    conn.execute("grant delete on pgq_sql.mark to public")
    failures = attempt_forbidden(conn, producer).failures
    assert any(text.startswith("1 rows: select pgq_sql._now(") for text in failures)
    assert "0 rows: delete from pgq_sql.mark" in failures


@pytest.fixture
def caller(as_role, conn, admin):
    """A role with every capability, whose own objects shadow those of the engine."""
    conn.execute("select pgq_sql.create_queue('q'), pgq_sql.enqueue('q')")
    session = as_role(*CAPABILITIES)
    create_shadows(admin, session)
    return session


def test_no_function_uses_a_shadow_object(caller, conn, admin):
    result = compare_calls(conn, caller, every=3)
    assert result.failures == []
    assert result.tried > 500
    assert count_escalations(admin) == 0


@pytest.mark.lab
@pytest.mark.parametrize(
    "change",
    [
        "purge_queue reset search_path",
        # pg_temp is searched first unless the search_path lists it.
        "list_jobs set search_path = pgq_sql",
    ],
)
def test_an_unsafe_search_path_is_detected(caller, conn, admin, change):
    conn.execute("alter function pgq_sql." + change)
    assert compare_calls(conn, caller, every=3).failures or count_escalations(admin)


@pytest.mark.lab
@pytest.mark.skipif(not has_sqlsmith(), reason="no sqlsmith on PATH")
def test_random_statements_change_nothing(conn, admin, role):
    conn.execute("select pgq_sql.create_queue('q'), pgq_sql.enqueue('q')")
    dsn = role()
    for capability in CAPABILITIES:
        conn.execute("select pgq_sql.grant_access(%s, %s)", [login(dsn)[0], capability])
    before = protected_state(admin)
    assert run_sqlsmith(dsn, seed=1, queries=200) > 20
    assert protected_state(admin) == before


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
"""Settings that any role can change and that affect how statements are parsed, run or printed."""


@pytest.mark.filterwarnings("ignore")
def test_settings_of_a_session_change_nothing(server, conn, role):
    worker, settings = role(), server.accepted(SETTINGS)
    for name, value in settings.items():
        conn.execute("select set_config(%s, %s, false)", [name, value])
    options = " ".join(f"-c {name}={value.replace(' ', '')}" for name, value in settings.items())
    before = populate(conn, login(worker)[0])
    assert_queues_work(conn, make_conninfo(worker, options=options), before)
    assert scalar(conn, "select outcome from enqueue('q', headers => '{}')") == "inserted"
    with pytest.raises(psycopg.errors.InvalidParameterValue):
        conn.execute("select publish('a b')")
