"""The watchdog, call timeouts, connection aborts and wakeups."""

import math
import signal
import threading
import time

import psycopg
import pytest

from pgq_sql._db._socket_abort import AbortableConnection
from pgq_sql.worker._runtime._call_timeout import CallTimeout, NoResponse
from pgq_sql.worker._runtime._watchdog import Bell, Watchdog
from support.postgres.servers import wait_until
from support.postgres.sql import scalar
from support.worker.workers import WAIT_TIMEOUT

LOCKS = "select count(*) from pg_locks where relation = 't'::regclass and pid <> pg_backend_pid()"


@pytest.fixture
def watchdog():
    watchdog = Watchdog()
    yield watchdog
    watchdog.close(WAIT_TIMEOUT)
    assert not any(thread.name == "pgq-watch" for thread in threading.enumerate())


class TestWatchdog:
    def test_runs_callback_at_deadline(self, watchdog):
        calls = []
        due = time.monotonic() + 0.05

        def callback(now):
            if now < due:
                return due
            calls.append(now)
            return math.inf

        watchdog.add(callback)
        watchdog.wake_by(due)
        wait_until(lambda: calls, WAIT_TIMEOUT)
        assert calls[0] >= due

    def test_earlier_deadline_wins(self, watchdog):
        woken = threading.Event()

        def callback(_):
            woken.set()
            return math.inf

        watchdog.add(callback)
        watchdog.wake_by(time.monotonic() + 1000)
        watchdog.wake_by(time.monotonic())
        assert woken.wait(WAIT_TIMEOUT)

    def test_keeps_earliest_deadline_of_all_callbacks(self, watchdog):
        woken = threading.Event()
        due = time.monotonic() + 0.05

        def callback(now):
            if now < due:
                return due
            woken.set()
            return math.inf

        watchdog.add(callback)
        watchdog.add(lambda _: math.inf)
        watchdog.wake_by(time.monotonic())
        assert woken.wait(WAIT_TIMEOUT)


class TestCallTimeout:
    @pytest.mark.fresh
    def test_aborts_connection_and_cancels_statement(self, watchdog, connect, conn):
        blocked = connect()
        pid = blocked.info.backend_pid
        call_timeout = CallTimeout(watchdog, 0.1)
        with (
            pytest.raises(NoResponse, match=r"no response within 0\.1 s"),
            call_timeout.guard(blocked),
        ):
            blocked.execute("select pg_sleep(1000)")
        assert blocked.closed
        wait_until(
            lambda: scalar(conn, f"select count(*) from pg_stat_activity where pid = {pid}") == 0,
            WAIT_TIMEOUT,
        )

    def test_timely_calls_are_unaffected(self, watchdog, conn):
        call_timeout = CallTimeout(watchdog, 60)
        for _ in range(3):
            with call_timeout.guard(conn):
                assert scalar(conn, "select 1") == 1
        assert not conn.closed
        assert not call_timeout._calls

    def test_other_errors_propagate(self, watchdog, conn):
        call_timeout = CallTimeout(watchdog, 60)
        with pytest.raises(psycopg.errors.SyntaxError), call_timeout.guard(conn):
            conn.execute("selec")
        assert not call_timeout._calls


class TestLine:
    def test_cut_after_exit_does_nothing(self, conn):
        """Another thread may have borrowed the connection by then."""
        with AbortableConnection(conn) as abortable:
            pass
        abortable.abort()
        assert not abortable.aborted
        assert scalar(conn, "select 1") == 1
        assert not any(thread.name == "pgq-cut" for thread in threading.enumerate())

    def test_cut_ends_an_idle_transaction(self, connect, conn):
        conn.execute("create table t (n integer)")
        mine = connect(autocommit=False)
        with AbortableConnection(mine) as abortable:
            mine.execute("insert into t values (1)")
            abortable.abort()
            wait_until(lambda: scalar(conn, LOCKS) == 0, WAIT_TIMEOUT)
        assert mine.closed
        assert scalar(conn, "select count(*) from t") == 0


class TestBell:
    def test_wakeup_stays_pending(self):
        bell = Bell()
        bell.ring()
        bell.ring()
        bell.wait()
        began = time.monotonic()
        bell.wait(0.05)
        assert time.monotonic() - began >= 0.05

    def test_signal_handler_wakes_its_own_thread(self):
        bell = Bell()
        before = signal.signal(signal.SIGALRM, lambda *_: bell.ring())
        try:
            signal.setitimer(signal.ITIMER_REAL, 0.05)
            bell.wait(WAIT_TIMEOUT)
        finally:
            signal.signal(signal.SIGALRM, before)
        assert bell._rings.empty()
