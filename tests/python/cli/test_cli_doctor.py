"""`pgq doctor`."""

import json

import psycopg
import pytest

from pgq_sql import Client, Finding
from pgq_sql.cli._commands import doctor as _doctor
from pgq_sql.client._internal import Database
from support.commands.cli import UNREACHABLE, pgq
from support.fixtures import dbname_of
from support.postgres.pgbouncer import PROGRAM, Pgbouncer


def doctor(database, code=0):
    """Run the command and return its findings."""
    result = pgq(database, "doctor", "--json", fails=code != 0)
    assert (result.code, result.err) == (code, "")
    found = json.loads(result.out)
    assert all(set(item) == {"severity", "finding", "subject", "detail", "hint"} for item in found)
    return found


def test_healthy_database(database):
    result = pgq(database, "doctor").out
    assert result == "no problems found in the schema, notifications or clocks\n"
    assert doctor(database) == []


def test_error_finding_exits_with_1(database, conn):
    conn.execute(
        "create or replace function pgq_sql.pause_queue(queue text) returns boolean"
        " language sql as $$ select true $$"
    )
    found = pgq(database, "doctor", fails=True)
    assert found.code == 1
    assert "function changed" in found.out
    assert found.err == ""
    assert "error" in {item["severity"] for item in doctor(database, 1)}


def test_warning_exits_with_0(monkeypatch, database):
    monkeypatch.setattr(
        Client, "doctor", lambda _: [Finding("warning", "backlog", "mails", "9 ready", "hire")]
    )
    result = pgq(database, "doctor")
    assert (result.code, "backlog" in result.out) == (0, True)


@pytest.mark.fresh
def test_missing_or_incompatible_schema(empty_database, database, conn):
    conn.execute("drop function pgq_sql.schema_version()")
    conn.execute(
        "create function pgq_sql.schema_version() returns text language sql as $$ select '9999' $$"
    )
    conn.execute(
        "create or replace function pgq_sql.min_client_version() returns text return '99.0.0'"
    )
    for dsn in (empty_database, database):
        (found,) = doctor(dsn, 1)
        assert (found["severity"], found["finding"]) == ("error", "does not fit")
        assert found["hint"]


def test_unreachable_database():
    result = pgq(UNREACHABLE, "doctor", "--json", fails=True)
    assert (result.code, result.out) == (3, "")


def test_clocks(monkeypatch, database, client):
    offset, margin = _doctor._clock_offset(client)
    assert abs(offset) <= margin + 0.1
    samples = iter([(-12.34, 0.01), (9.0, 5.0), (99.0, 80.0)])
    monkeypatch.setattr(_doctor, "_clock_offset", lambda _: next(samples))
    (found,) = doctor(database)
    assert (found["severity"], found["finding"]) == ("warning", "clocks differ")
    assert "12.3 s ahead of" in found["detail"]
    # An offset within the margin of error is not reported.
    monkeypatch.setattr(_doctor, "_clock_offset", lambda _: (3.0, 1.5))
    assert doctor(database) == []
    monkeypatch.setattr(_doctor, "_clock_offset", lambda _: (4.0, 1.5))
    assert "4.0 s behind" in doctor(database)[0]["detail"]


def test_notifications_that_do_not_arrive(monkeypatch, database, client):
    monkeypatch.setattr(_doctor, "PROBE_TIMEOUT", 0.1)
    monkeypatch.setattr(Database, "query", lambda *_: [])
    (found,) = _doctor._check_notifications(client)
    assert (found.severity, found.finding) == ("warning", "no notifications")
    assert "not received" in found.detail
    assert "--listener-dsn" in found.hint


@pytest.mark.skipif(PROGRAM is None, reason="pgbouncer is not installed")
@pytest.mark.parametrize(
    ("mode", "timeout", "expected"), [("session", 60, []), ("transaction", 1, ["no notifications"])]
)
def test_through_a_pooler(mode, timeout, expected, monkeypatch, server, database):
    monkeypatch.setattr(_doctor, "PROBE_TIMEOUT", timeout)
    with Pgbouncer(server, mode, size=2) as pooler:
        dsn = pooler.dsn(dbname_of(database))
        found = doctor(dsn)
        # The pooled session must not be left listening.
        with psycopg.connect(dsn, autocommit=True, prepare_threshold=None) as conn:
            left = conn.execute("select pg_listening_channels()").fetchall()
    assert [item["finding"] for item in found] == expected
    assert left == []


def test_listen_fails_on_a_standby(monkeypatch, database, client):
    def reject(_):
        raise psycopg.errors.ReadOnlySqlTransaction("cannot execute LISTEN during recovery")

    monkeypatch.setattr(Database, "connect", reject)
    (found,) = doctor(database)
    assert found["detail"] == "LISTEN failed: cannot execute LISTEN during recovery"
