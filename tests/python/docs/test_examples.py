"""The code in the README and the manual returns what the pages show, at any reading pace."""

import os
import shlex
import subprocess
import sysconfig
from importlib.metadata import distribution

import psycopg
import pytest

from support.commands.console import until_ctrl_c
from support.install.releases import PREVIOUS_PACKAGE, tree
from support.pages import STATEMENT, code, queue_is_empty, run_sql, session, set_clock, text_of
from support.postgres.servers import wait_until

PACES = pytest.mark.parametrize("pause", [0.001, 600], ids=["pasted", "read slowly"])


@pytest.fixture
def database(database_with_settable_clock):
    return database_with_settable_clock


@pytest.fixture(params=["current", "previous"])
def readme(request):
    """The README of the working tree, or that of the previous release."""
    return "README.md" if request.param == "current" else str(tree(PREVIOUS_PACKAGE) / "README.md")


@PACES
def test_readme_in_sql(readme, conn, pause):
    run_sql(conn, readme, pause)

    assert queue_is_empty(conn)


def test_readme_in_python(readme, conn, database, tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("PGQ_DSN", database)
    monkeypatch.setenv("PATH", sysconfig.get_path("scripts"), prepend=os.pathsep)
    monkeypatch.setenv("PYTHONUNBUFFERED", "1")
    monkeypatch.chdir(tmp_path)
    run_sql(conn, readme, pause=0)
    plain, app = code(f"{readme}#Python", "python").split("# app.py\n")
    (tmp_path / "app.py").write_text(app)
    *commands, (worker, receipt) = session(f"{readme}#Python")

    exec(plain, {})
    for command, _ in commands:
        subprocess.check_output(shlex.split(command, comments=True))
    with until_ctrl_c(worker, tmp_path / "worker.log") as log:
        wait_until(lambda: queue_is_empty(conn), timeout=60)

        assert receipt in log()
    assert capsys.readouterr().out == "{'order': 7}\n"


def test_enqueue_options(conn):
    run_sql(conn, "docs/howto/enqueue.md", pause=0)

    jobs = conn.execute(
        "select state, count(*) from pgq_sql.jobs where queue = 'orders' group by 1"
    )
    assert dict(jobs) == {"ready": 2, "scheduled": 1}


@pytest.fixture
def move_from_pgmq(conn):
    """Install pgmq with the queue `orders`, and return the statement of the example."""
    conn.execute(distribution("pgmq").locate_file("pgmq/sql/pgmq.sql").read_text())
    conn.execute("select pgmq.create('orders')")
    (create, _), (move, _) = STATEMENT.findall(text_of("examples/pgmq/move.sql"))
    conn.execute(create)
    return move


def test_pgmq_messages_keep_their_state_and_order(conn, move_from_pgmq):
    conn.execute("""
        select pgmq.send('orders', '"held"', '{"x-pgmq-group": "a"}'::jsonb);
        select pgmq.read('orders', 600, 1);
        select pgmq.send('orders', '"failing"', '{"trace": 1}'::jsonb);
        select pgmq.send('orders', '"behind"', '{"x-pgmq-group": "a"}'::jsonb);
        select pgmq.send('orders', '"delayed"', 3600);
        select pgmq.send('orders', null, 'null'::jsonb);
        select pgmq.send('orders', '"grouped"', '{"x-pgmq-group": "b"}'::jsonb);
        select pgmq.archive('orders', pgmq.send('orders', '"archived"'));
    """)
    for _ in range(7):
        conn.execute("select pgmq.read('orders', 0, 1)")

    assert conn.execute(move_from_pgmq).fetchall() == [(n, n) for n in range(1, 7)]
    assert conn.execute(move_from_pgmq).fetchall() == []

    def run_after(seconds):
        set_clock(conn, "clock_timestamp()", seconds)
        return conn.execute(
            "select payload, attempt, headers from pgq_sql.claim('orders', 'me', 10)"
            " where pgq_sql.ack(job_id, token) = 'acked'"
        ).fetchall()

    a, b = {"x-pgmq-group": "a"}, {"x-pgmq-group": "b"}
    assert run_after(0) == [("failing", 8, {"trace": 1}), (None, 1, None), ("grouped", 1, b)]
    assert run_after(600) == [("held", 2, a)]
    assert run_after(600) == [("behind", 1, a)]
    assert run_after(3600) == [("delayed", 1, None)]
    assert queue_is_empty(conn)


def test_an_invalid_pgmq_message_moves_nothing(conn, move_from_pgmq):
    conn.execute("select pgmq.send('orders', '1'), pgmq.send('orders', '2', '[]'::jsonb)")

    with pytest.raises(psycopg.DataError, match="headers must be a JSON object"):
        conn.execute(move_from_pgmq)

    assert conn.execute("select queue_length from pgmq.metrics('orders')").fetchone() == (2,)
    assert queue_is_empty(conn)
