"""Tests of server selection, the wait helpers and the shared fixtures."""

import threading

import psycopg
import pytest

from support.fixtures import dbname_of, no_session_left
from support.postgres.running_server import require_usable
from support.postgres.servers import Choice, embedded_bindir, wait_for_lock, wait_until


@pytest.mark.parametrize(
    ("option", "environ", "dsn"),
    [
        (None, {"PGQ_DSN": "postgresql://h/d", "PGHOST": "other"}, "postgresql://h/d"),
        (None, {"PGHOST": "h"}, ""),
        (None, {"PGSERVICE": "s", "PGQ_TEST_PG": "15"}, ""),
        (None, {"PGPASSWORD": "secret"}, None),
        (None, {}, None),
        ("embedded", {"PGQ_DSN": "postgresql://h/d"}, None),
    ],
)
def test_choice_of_server(option, environ, dsn):
    choice = Choice.of(option, environ)
    assert choice.dsn == dsn
    assert (choice.bindir is None) == (dsn is not None)


def test_choice_of_programs(tmp_path):
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin" / "initdb").touch()
    assert Choice.of(str(tmp_path), {}).bindir == tmp_path / "bin"
    assert Choice.of(str(tmp_path / "bin"), {}).bindir == tmp_path / "bin"
    assert Choice.of(None, {"PGQ_TEST_PG": str(tmp_path)}).bindir == tmp_path / "bin"
    assert Choice.of("embedded", {"PGQ_TEST_PG": "15"}).bindir == embedded_bindir()
    with pytest.raises(FileNotFoundError, match="no PostgreSQL server programs in"):
        Choice.of(str(tmp_path / "nothing"), {})


def test_an_unsuitable_server_stops_the_run(database, monkeypatch):
    monkeypatch.setenv("PGQ_DSN", database)
    with pytest.raises(pytest.UsageError, match=r"(?s)not a superuser.*unset PGQ_DSN"):
        require_usable(database)


def test_wait_until_times_out():
    with pytest.raises(AssertionError, match="waiting for the job"):
        wait_until(lambda: False, 0.01, message="the job")


def test_wait_for_lock(connect):
    holder, waiter, observer = connect(), connect(), connect()
    waiting = threading.Thread(target=waiter.execute, args=["select pg_advisory_lock(1)"])
    holder.execute("select pg_advisory_lock(1)")
    with pytest.raises(AssertionError, match="to block on a lock"):
        wait_for_lock(observer, waiter.info.backend_pid, 0.01)
    waiting.start()
    wait_for_lock(observer, waiter.info.backend_pid)
    holder.close()
    waiting.join(10)
    assert not waiting.is_alive()


def test_leaked_session_is_reported(server, database):
    name = dbname_of(database)
    with psycopg.connect(database, application_name="forgotten") as conn:
        conn.execute("select 'the last query'")
        with pytest.raises(pytest.fail.Exception, match=r"'forgotten', idle in.*the last query"):
            no_session_left(server, name, 0.05)
    no_session_left(server, name)


def test_roles(conn, admin, as_role):
    def is_superuser(session):
        return session.execute(
            "select usesuper from pg_user where usename = current_user"
        ).fetchall()

    assert is_superuser(admin) == [(True,)]
    assert is_superuser(conn) == [(False,)], "the owner must be an ordinary role"
    assert is_superuser(as_role("producer", "worker")) == [(False,)]
