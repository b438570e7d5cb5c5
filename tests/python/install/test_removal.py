"""A removal is refused while jobs are live or dead."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from pgq_sql._schema import _install
from support.commands.cli import pgq
from support.install.install_methods import NEWEST
from support.postgres.servers import wait_until
from support.postgres.sql import scalar

pytestmark = pytest.mark.fresh

REMOVE = ("migrate", "--downgrade", "--to", "base")
REFUSAL = "would delete live or dead jobs"


def remove(conn, *, force=False):
    for statement in _install.script("pgq_sql", NEWEST, "base", force=force):
        conn.execute(statement.encode())


def test_live_and_dead_jobs_stop_a_removal_but_history_does_not(database, conn):
    conn.execute("select pgq_sql.create_queue('q'), pgq_sql.enqueue('q')")
    for change in "dead_letter_job(1)", "redrive('{1}'), pgq_sql.cancel(1)":
        refused = pgq(database, *REMOVE, fails=True).err
        assert REFUSAL in refused
        assert "--force" in refused
        conn.execute(f"select pgq_sql.{change}")
    assert "0 live, 0 dead and 1 done" in pgq(database, *REMOVE).err


@pytest.mark.parametrize("command", ["migrate", "migrate --downgrade --to 0013", "sql"])
def test_force_needs_a_removal(database, command):
    assert "only to a removal" in pgq(database, *command.split(), "--force", fails=True).err


@pytest.mark.lab
def test_a_job_that_commits_while_the_removal_waits_stops_it(conn, connect):
    def run():
        with remover.transaction():
            remove(remover)

    conn.execute("select pgq_sql.create_queue('q')")
    remover, observer = connect(), connect()
    blocked = f"select pg_blocking_pids({remover.info.backend_pid}) <> '{{}}'"
    with ThreadPoolExecutor() as pool:
        with conn.transaction():
            conn.execute("select pgq_sql.enqueue('q')")
            removal = pool.submit(run)
            wait_until(lambda: scalar(observer, blocked), timeout=120)
        with pytest.raises(psycopg.Error, match=REFUSAL):
            removal.result()
    assert scalar(conn, "select count(*) from pgq_sql.jobs") == 1


def test_force_does_not_reach_a_later_removal_of_the_transaction(conn):
    with conn.transaction():
        remove(conn, force=True)
        for statement in _install.script("pgq_sql", "base", NEWEST):
            conn.execute(statement.encode())
        conn.execute("select pgq_sql.create_queue('q'), pgq_sql.enqueue('q')")
        with pytest.raises(psycopg.Error, match=REFUSAL), conn.transaction():
            remove(conn)
