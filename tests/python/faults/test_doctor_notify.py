"""The finding of doctor about sessions that wait for the lock of NOTIFY."""

import json
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from support.postgres.private_server import TIMEOUT
from support.postgres.servers import wait_until
from support.postgres.sql import scalar
from support.schema.injection import inject, redefine

FINDING = "commits wait for NOTIFY"
REPORTED = f"select count(*) = 1 from pgq_sql.doctor() where finding = '{FINDING}'"
WAITING = "select count(*) from pg_stat_activity where wait_event = %s"


@pytest.fixture
def blocked_database(private, private_database):
    """In another database, three commits wait for one that waits for an absent standby."""

    def notify():
        with private.server.admin() as conn:
            conn.execute("set log_lock_waits = on")
            conn.execute("create temporary table written (); notify application")

    with private.server.admin() as admin, ThreadPoolExecutor(4) as threads:

        def commit_is_blocked():
            # The setting takes effect some time after the reload.
            call = threads.submit(notify)
            wait_until(lambda: call.done() or scalar(admin, WAITING, "SyncRep"), TIMEOUT)
            return not call.done()

        private.node.set("alter system set synchronous_standby_names = absent")
        try:
            wait_until(commit_is_blocked, TIMEOUT)
            for _ in range(3):
                threads.submit(notify)
            wait_until(lambda: scalar(admin, WAITING, "object") == 3, TIMEOUT)
            yield private_database
        finally:
            private.node.set("alter system reset synchronous_standby_names")


@pytest.mark.lab
def test_the_command_warns_of_another_programs_notifications(private, blocked_database):
    command = [sys.executable, "-m", "pgq_sql", "doctor", "--json", "--dsn", blocked_database]
    ended = subprocess.run(command, stdout=subprocess.PIPE, check=True, timeout=TIMEOUT)

    found = {row["finding"]: row for row in json.loads(ended.stdout)}
    assert found[FINDING]["severity"] == "warning"
    assert "3 sessions" in found[FINDING]["detail"]
    assert found["check skipped"]["subject"] == "LISTEN"
    assert "no notifications" not in found
    # The troubleshooting guide quotes this line.
    line = "still waiting for AccessExclusiveLock on object 0 of class 1262 of database 0"
    wait_until(lambda: line in (private.node.data / "log").read_text(), TIMEOUT)


@pytest.mark.parametrize("setting", ["statement_timeout = 2400", "application_name = 'pgq-router'"])
def test_the_check_does_not_risk_a_timeout(blocked_database, setting):
    with psycopg.connect(blocked_database, autocommit=True) as conn:
        conn.execute(f"set {setting}")
        assert scalar(conn, "select count(*) from pgq_sql._notify_findings()") == 0


@pytest.mark.parametrize(
    ("samples", "is_reported"),
    [([1], False), ([15] * 14 + [0] * 3, False), ([2] * 9 + [0, 1] + [2] * 10, True)],
    ids=["healthy", "burst", "lasting"],
)
@pytest.mark.fresh
def test_doctor_takes_only_the_samples_that_it_needs(conn, samples, is_reported):
    conn.execute("create sequence pgq_sql.samples; set statement_timeout = '1min'")
    inject(conn, redefine("_notify_waiters", f"return (array{samples})[nextval('samples')];"))

    assert scalar(conn, REPORTED) == is_reported
    assert scalar(conn, "select currval('pgq_sql.samples')") == len(samples)


def test_wait_advice_sees_the_same_waiters(blocked_database):
    with psycopg.connect(blocked_database, autocommit=True) as conn:
        wait_until(lambda: scalar(conn, "select poll_ms from pgq_sql.wait_advice()") == 10, TIMEOUT)
