"""Workers whose connections stay open but receive no responses.

This happens when a pooler loses its server or a server's disk hangs. TCP timeouts do not detect it,
because every packet is acknowledged.
"""

import logging
import subprocess
import sys
from datetime import timedelta

import pytest

from pgq_sql._db import _socket_abort
from pgq_sql.worker._runtime._call_timeout import CallTimeout, NoResponse
from pgq_sql.worker._runtime._watchdog import Watchdog
from support.postgres.servers import wait_until
from support.worker.proxied_worker import (
    SETTLE,
    WAIT_TIMEOUT,
    Work,
    all_done,
    async_in_lab,
    both,
    effects,
    restoring,
    running_worker,
)
from support.worker.workers import NEVER, SECOND, listening, messages, set_timings

QUEUE_OPTIONS = {"visibility_timeout": 60 * SECOND}
TCP_TIMEOUTS = {"connect_timeout": 2, "tcp_user_timeout": 2000, "keepalives_idle": 1}


@pytest.fixture(autouse=True)
def short_timeouts(monkeypatch, set_call_timeout):
    set_call_timeout(1.0)
    monkeypatch.setattr(_socket_abort, "CANCEL_TIMEOUT", 0.05)


@pytest.fixture
def no_call_timeout(short_timeouts, set_call_timeout):
    """Disables the call timeout, so that another mechanism must abort the call."""
    set_call_timeout(NEVER)


@async_in_lab
def test_connect_times_out_and_is_retried(client, proxy, kind, caplog):
    client.enqueue("q")
    proxy.blackhole_all()
    work = Work()
    with running_worker(kind, proxy.to(**TCP_TIMEOUTS), work) as worker, restoring(proxy):
        wait_until(lambda: messages(caplog.records, logging.WARNING), WAIT_TIMEOUT)
        proxy.restore()
        worker.wait(acked=1)
    assert worker.report.lost == 0


class TestHalfOpen:
    """An established connection stops responding during a call."""

    @async_in_lab
    def test_claim(self, client, proxy, kind, caplog):
        caplog.set_level(logging.INFO, "pgq_sql.worker")
        trap = proxy.trap("settle_and_claim(", executed=False, then="blackhole")
        work = Work()
        with running_worker(kind, proxy.to(**TCP_TIMEOUTS), work) as worker, restoring(proxy):
            trap.wait()
            client.enqueue("q")
            wait_until(lambda: worker.report.acked, WAIT_TIMEOUT)
            # The worker logs an outage or, since other connections work, a failed claim.
            logged = [messages(caplog.records, level) for level in (logging.WARNING, logging.ERROR)]
            assert sum(map(len, logged)) == 1

    @async_in_lab
    @pytest.mark.parametrize("executed", [True, False])
    def test_ack(self, client, conn, proxy, kind, executed):
        trap = proxy.trap(SETTLE, executed=executed, then="blackhole")
        work = Work()
        client.enqueue("q")
        with running_worker(kind, proxy.to(**TCP_TIMEOUTS), work) as worker, restoring(proxy):
            trap.wait()
            wait_until(lambda: worker.report.acked, WAIT_TIMEOUT)
        all_done(conn)
        assert (worker.report.claimed, worker.report.lost) == (1, 0)

    @both
    def test_lease_expires_on_local_clock(self, client, proxy, kind):
        trap = proxy.trap("heartbeat_many", executed=False, then="blackhole", times=1000)
        work = Work()
        work.go.clear()
        client.enqueue("q", visibility_timeout=SECOND)
        with running_worker(kind, proxy.to(**TCP_TIMEOUTS), work), restoring(proxy):
            trap.wait()
            wait_until(lambda: work.lost, WAIT_TIMEOUT)
            work.go.set()  # Otherwise the shutdown would wait for a second attempt.

    @async_in_lab
    @pytest.mark.usefixtures("no_call_timeout")
    def test_renewal(self, client, proxy, kind):
        """The renewal is aborted and repeated on another connection before the lease expires."""
        client.enqueue_many("q", [1, 2], visibility_timeout=4 * SECOND)
        trap = proxy.trap("heartbeat_many", executed=False, then="blackhole")
        work = Work()
        work.go.clear()
        with (
            running_worker(
                kind, proxy.to(**TCP_TIMEOUTS), work, drain_timeout=timedelta(seconds=0.5)
            ),
            restoring(proxy),
        ):
            trap.wait()
            wait_until(lambda: proxy.count("heartbeat_many") > 1 or work.lost, WAIT_TIMEOUT)
            assert work.lost == []
            work.go.set()

    @async_in_lab
    def test_all_connections(self, client, conn, proxy, kind, caplog):
        """The worker recovers as soon as new connections work."""
        work = Work()
        with (
            running_worker(
                kind, proxy.to(**TCP_TIMEOUTS), work, poll_interval=timedelta(seconds=0.05)
            ) as worker,
            restoring(proxy),
        ):
            wait_until(lambda: listening(conn), WAIT_TIMEOUT)
            proxy.blackhole_all()
            client.enqueue("q")
            wait_until(lambda: messages(caplog.records, logging.WARNING), WAIT_TIMEOUT)
            proxy.restore()
            wait_until(lambda: worker.report.acked, WAIT_TIMEOUT)


CANCEL_SCRIPT = """\
import sys, psycopg
from pgq_sql._db import _socket_abort
from pgq_sql.worker._runtime._call_timeout import CallTimeout, NoResponse
from pgq_sql.worker._runtime._watchdog import Watchdog
_socket_abort.CANCEL_TIMEOUT = 0.2
conn = psycopg.connect(sys.argv[1], autocommit=True)
print("connected", flush=True)
sys.stdin.readline()
try:
    with CallTimeout(Watchdog(), 0.1).guard(conn):
        conn.execute("select 1")
except NoResponse:
    print("aborted", flush=True)
"""


def test_unanswered_cancel_request_does_not_block(proxy):
    """Runs in a subprocess, because a blocking cancel request would stall the interpreter."""
    process = subprocess.Popen(
        [sys.executable, "-c", CANCEL_SCRIPT, proxy.dsn],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    )
    assert process.stdout is not None
    try:
        assert process.stdout.readline() == "connected\n"
        proxy.blackhole_all()
        out, _ = process.communicate("\n", timeout=WAIT_TIMEOUT)
        assert out == "aborted\n"
    finally:
        process.kill()
        process.communicate()


@pytest.mark.usefixtures("client")
class TestListener:
    """Only the listener's connection is half-open."""

    @async_in_lab
    def test_polling_continues(self, client, conn, proxy, kind, monkeypatch):
        set_timings(monkeypatch, ping_interval=0.1)
        work = Work()
        with (
            running_worker(
                kind, proxy.to(**TCP_TIMEOUTS), work, poll_interval=timedelta(seconds=0.1)
            ) as worker,
            restoring(proxy),
        ):
            wait_until(lambda: listening(conn), WAIT_TIMEOUT)
            assert proxy.blackhole("wait_begin") == 1
            client.enqueue_many("q", list(range(3)))
            worker.wait(acked=3)

    @async_in_lab
    def test_reconnects(self, conn, proxy, kind, monkeypatch):
        set_timings(monkeypatch, ping_interval=0.1)
        work = Work()
        with (
            running_worker(
                kind, proxy.to(**TCP_TIMEOUTS), work, poll_interval=timedelta(seconds=NEVER)
            ),
            restoring(proxy),
        ):
            wait_until(lambda: listening(conn), WAIT_TIMEOUT)
            before = listening(conn)
            assert proxy.blackhole("wait_begin") == 1
            wait_until(lambda: set(listening(conn)) - set(before), WAIT_TIMEOUT)


class TestTransaction:
    """The connection of `job.transaction()` is half-open: the handler hangs."""

    @both
    @pytest.mark.usefixtures("no_call_timeout")
    @pytest.mark.parametrize(
        ("text", "executed"),
        [
            pytest.param("require_lease", False, marks=pytest.mark.lab),
            ("insert into effects", False),
            pytest.param(".ack(", True, marks=pytest.mark.lab),
            pytest.param("COMMIT; RESET", False, marks=pytest.mark.lab),
            ("COMMIT; RESET", True),
        ],
    )
    def test_handler_timeout(self, client, conn, proxy, kind, text, executed):
        """After the timeout the job runs again, unless its transaction had committed."""
        done = text == "COMMIT; RESET" and executed
        client.enqueue("q")
        trap = proxy.trap(text, executed=executed, then="blackhole")
        work = Work(transaction=True)
        options = {"timeout": SECOND, "drain_timeout": timedelta(seconds=0.5)}
        with running_worker(kind, proxy.to(**TCP_TIMEOUTS), work, **options), restoring(proxy):
            trap.wait()
            wait_until(lambda: done or len(work.jobs) > 1, WAIT_TIMEOUT)
            all_done(conn)
        assert len(work.jobs) == (1 if done else 2)
        assert list(effects(conn).values()) == [1]

    @both
    @pytest.mark.parametrize(
        "text",
        [
            pytest.param("require_lease", marks=pytest.mark.lab),
            pytest.param(".ack(", marks=pytest.mark.lab),
            "COMMIT; RESET",
        ],
    )
    def test_call_timeout(self, client, proxy, kind, text):
        client.enqueue("q")
        trap = proxy.trap(text, executed=False, then="blackhole")
        work = Work(transaction=True)
        with (
            running_worker(
                kind, proxy.to(**TCP_TIMEOUTS), work, drain_timeout=timedelta(seconds=0.5)
            ),
            restoring(proxy),
        ):
            trap.wait()
            wait_until(lambda: len(work.jobs) > 1, WAIT_TIMEOUT)


@pytest.mark.usefixtures("client")
class TestStop:
    """`stop` ends the worker even while a call hangs."""

    @async_in_lab
    @pytest.mark.parametrize("now", [True, False])
    def test_while_a_claim_hangs(self, proxy, kind, now):
        trap = proxy.trap("settle_and_claim(", executed=False, then="blackhole", times=1000)
        work = Work()
        with (
            running_worker(
                kind, proxy.to(**TCP_TIMEOUTS), work, drain_timeout=timedelta(seconds=0.5)
            ) as worker,
            restoring(proxy),
        ):
            trap.wait()
            worker.worker.stop(now=now)
            wait_until(worker.end.done, WAIT_TIMEOUT)

    @both
    @pytest.mark.usefixtures("no_call_timeout")
    def test_now_aborts_pending_call(self, proxy, kind):
        trap = proxy.trap("settle_and_claim(", executed=False, then="blackhole", times=1000)
        with running_worker(kind, proxy.to(**TCP_TIMEOUTS), Work()) as worker, restoring(proxy):
            trap.wait()
            worker.worker.stop(now=True)
            wait_until(worker.end.done, WAIT_TIMEOUT)

    def test_calls_after_shutdown_are_aborted(self, conn):
        """Threads that outlive the worker may still start database calls."""
        watchdog = Watchdog()
        watchdog.close(WAIT_TIMEOUT)
        with pytest.raises(NoResponse), CallTimeout(watchdog, NEVER).guard(conn):
            conn.execute("select pg_sleep(1)")

    @async_in_lab
    def test_while_an_ack_hangs(self, client, proxy, kind, set_call_timeout):
        set_call_timeout(0.5)
        client.enqueue("q")
        trap = proxy.trap(SETTLE, executed=False, then="blackhole", times=1000)
        work = Work()
        with (
            running_worker(
                kind, proxy.to(**TCP_TIMEOUTS), work, drain_timeout=timedelta(seconds=0.5)
            ) as worker,
            restoring(proxy),
        ):
            trap.wait()
            worker.worker.stop()
            wait_until(worker.end.done, WAIT_TIMEOUT)

    @async_in_lab
    def test_while_a_renewal_hangs(self, client, proxy, kind):
        client.enqueue("q", visibility_timeout=3 * SECOND)
        trap = proxy.trap("heartbeat_many", executed=False, then="blackhole", times=1000)
        work = Work()
        work.go.clear()
        with (
            running_worker(
                kind, proxy.to(**TCP_TIMEOUTS), work, drain_timeout=timedelta(seconds=60)
            ) as worker,
            restoring(proxy),
        ):
            trap.wait()
            work.go.set()
            worker.worker.stop()
            wait_until(worker.end.done, WAIT_TIMEOUT)
        assert worker.report.acked == 1
