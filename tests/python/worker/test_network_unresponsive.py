"""The workers when nobody answers: packets are taken, connections stay open, and that is all.

So it is with a pooler whose server is gone, or a server whose disk hangs. TCP's own timeouts see
nothing of it, because everything that is sent is received.
"""

import logging
import subprocess
import sys
from datetime import timedelta

import pytest

from pgq_sql._db import _socket_abort
from pgq_sql.worker import _listener
from pgq_sql.worker._call_timeout import CallTimeout, NoResponse
from pgq_sql.worker._watchdog import Watchdog
from support.proxied_worker import (
    PATIENCE,
    Work,
    all_done,
    async_in_lab,
    at_work,
    both,
    effects,
    restoring,
)
from support.servers import wait_until
from support.workers import NEVER, SECOND, listening, messages

QUEUE_OPTIONS = {"visibility_timeout": 60 * SECOND}
QUICK = {"connect_timeout": 2, "tcp_user_timeout": 2000, "keepalives_idle": 1}


@pytest.fixture(autouse=True)
def short_timeouts(monkeypatch, set_call_timeout):
    set_call_timeout(1.0)
    monkeypatch.setattr(_socket_abort, "CANCEL_PATIENCE", 0.05)


@pytest.fixture
def no_call_timeout(short_timeouts, set_call_timeout):
    """It is not for the time that an answer may take that a call is given up."""
    set_call_timeout(NEVER)


@async_in_lab
def test_at_the_start(client, proxy, kind, caplog):
    """The time to connect in is bounded, and it tries again."""
    client.enqueue("q")
    proxy.go_deaf()
    work = Work()
    with at_work(kind, proxy.to(**QUICK), work) as worker, restoring(proxy):
        wait_until(lambda: messages(caplog.records, logging.WARNING), PATIENCE)
        proxy.hear()
        worker.wait(acked=1)
    assert worker.report.lost == 0


class TestHalfOpen:
    """A call is made on a connection that worked before, and is never answered."""

    @async_in_lab
    def test_a_claim(self, client, proxy, kind, caplog):
        caplog.set_level(logging.INFO, "pgq_sql.worker")
        trap = proxy.trap(".claim(", carried_out=False, then="deaf")
        work = Work()
        with at_work(kind, proxy.to(**QUICK), work) as worker, restoring(proxy):
            trap.wait()
            client.enqueue("q")
            wait_until(lambda: worker.report.acked, PATIENCE)
            # An outage; or, since other connections are answered, a claim that cannot be made.
            told = [messages(caplog.records, level) for level in (logging.WARNING, logging.ERROR)]
            assert sum(map(len, told)) == 1

    @async_in_lab
    @pytest.mark.parametrize("carried_out", [True, False])
    def test_an_ack(self, client, conn, proxy, kind, carried_out):
        trap = proxy.trap("ack_many", carried_out=carried_out, then="deaf")
        work = Work()
        client.enqueue("q")
        with at_work(kind, proxy.to(**QUICK), work) as worker, restoring(proxy):
            trap.wait()
            wait_until(lambda: worker.report.acked, PATIENCE)
        all_done(conn)
        assert (worker.report.claimed, worker.report.lost) == (1, 0)

    @both
    def test_a_handler_learns_that_its_lease_has_run_out(self, client, proxy, kind):
        """The clock tells it, though the renewal hangs."""
        trap = proxy.trap("heartbeat_many", carried_out=False, then="deaf", times=1000)
        work = Work()
        work.go.clear()
        client.enqueue("q", visibility_timeout=SECOND)
        with at_work(kind, proxy.to(**QUICK), work), restoring(proxy):
            trap.wait()
            wait_until(lambda: work.lost, PATIENCE)

    @async_in_lab
    @pytest.mark.usefixtures("no_call_timeout")
    def test_a_renewal(self, client, proxy, kind):
        """It is given up while the lease lives, and done on another connection."""
        client.enqueue_many("q", [1, 2], visibility_timeout=4 * SECOND)
        trap = proxy.trap("heartbeat_many", carried_out=False, then="deaf")
        work = Work()
        work.go.clear()
        with (
            at_work(kind, proxy.to(**QUICK), work, drain_timeout=timedelta(seconds=0.5)),
            restoring(proxy),
        ):
            trap.wait()
            wait_until(lambda: proxy.count("heartbeat_many") > 1 or work.lost, PATIENCE)
            assert work.lost == []
            work.go.set()

    @async_in_lab
    def test_all_of_them(self, client, conn, proxy, kind, caplog):
        """It comes back by itself when new connections are answered."""
        work = Work()
        with (
            at_work(kind, proxy.to(**QUICK), work, poll_interval=timedelta(seconds=0.05)) as worker,
            restoring(proxy),
        ):
            wait_until(lambda: listening(conn), PATIENCE)
            proxy.go_deaf()
            client.enqueue("q")
            wait_until(lambda: messages(caplog.records, logging.WARNING), PATIENCE)
            proxy.hear()
            wait_until(lambda: worker.report.acked, PATIENCE)


ASKS = """\
import sys, psycopg
from pgq_sql._db import _socket_abort
from pgq_sql.worker._call_timeout import CallTimeout, NoResponse
from pgq_sql.worker._watchdog import Watchdog
_socket_abort.CANCEL_PATIENCE = 0.2
conn = psycopg.connect(sys.argv[1], autocommit=True)
print("connected", flush=True)
sys.stdin.readline()
try:
    with CallTimeout(Watchdog(), 0.1).guard(conn):
        conn.execute("select 1")
except NoResponse:
    print("given up", flush=True)
"""


def test_asking_the_server_to_stop_holds_nobody_up(proxy):
    """That goes over a new connection, on which no answer comes either."""
    process = subprocess.Popen(
        [sys.executable, "-c", ASKS, proxy.dsn],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    )
    assert process.stdout is not None
    try:
        assert process.stdout.readline() == "connected\n"
        proxy.go_deaf()
        out, _ = process.communicate("\n", timeout=PATIENCE)
        assert out == "given up\n"
    finally:
        process.kill()
        process.communicate()


@pytest.mark.usefixtures("client")
class TestListener:
    """Its connection alone is half-open."""

    @async_in_lab
    def test_polling_goes_on(self, client, conn, proxy, kind, monkeypatch):
        monkeypatch.setattr(_listener, "PING_INTERVAL", 0.1)
        work = Work()
        with (
            at_work(kind, proxy.to(**QUICK), work, poll_interval=timedelta(seconds=0.1)) as worker,
            restoring(proxy),
        ):
            wait_until(lambda: listening(conn), PATIENCE)
            assert proxy.deafen("wait_begin") == 1
            client.enqueue_many("q", list(range(3)))
            worker.wait(acked=3)

    @async_in_lab
    def test_it_listens_again(self, conn, proxy, kind, monkeypatch):
        monkeypatch.setattr(_listener, "PING_INTERVAL", 0.1)
        work = Work()
        with (
            at_work(kind, proxy.to(**QUICK), work, poll_interval=timedelta(seconds=NEVER)),
            restoring(proxy),
        ):
            wait_until(lambda: listening(conn), PATIENCE)
            before = listening(conn)
            assert proxy.deafen("wait_begin") == 1
            wait_until(lambda: set(listening(conn)) - set(before), PATIENCE)


class TestTransaction:
    """The connection of `job.transaction()` is half-open: the handler hangs."""

    @both
    @pytest.mark.usefixtures("no_call_timeout")
    @pytest.mark.parametrize(
        ("text", "carried_out"),
        [
            pytest.param("require_lease", False, marks=pytest.mark.slow),
            ("insert into effects", False),
            pytest.param(".ack(", True, marks=pytest.mark.slow),
            pytest.param("COMMIT", False, marks=pytest.mark.slow),
            ("COMMIT", True),
        ],
    )
    def test_with_a_timeout(self, client, conn, proxy, kind, text, carried_out):
        """The handler's time is over, and the job runs again unless it was done."""
        done = text == "COMMIT" and carried_out
        client.enqueue("q")
        trap = proxy.trap(text, carried_out=carried_out, then="deaf")
        work = Work(transaction=True)
        options = {"timeout": SECOND, "drain_timeout": timedelta(seconds=0.5)}
        with at_work(kind, proxy.to(**QUICK), work, **options), restoring(proxy):
            trap.wait()
            wait_until(lambda: done or len(work.jobs) > 1, PATIENCE)
            all_done(conn)
        assert len(work.jobs) == (1 if done else 2)
        assert list(effects(conn).values()) == [1]

    @both
    @pytest.mark.parametrize(
        "text",
        [
            pytest.param("require_lease", marks=pytest.mark.slow),
            pytest.param(".ack(", marks=pytest.mark.slow),
            "COMMIT",
        ],
    )
    def test_without(self, client, proxy, kind, text):
        client.enqueue("q")
        trap = proxy.trap(text, carried_out=False, then="deaf")
        work = Work(transaction=True)
        with (
            at_work(kind, proxy.to(**QUICK), work, drain_timeout=timedelta(seconds=0.5)),
            restoring(proxy),
        ):
            trap.wait()
            wait_until(lambda: len(work.jobs) > 1, PATIENCE)


@pytest.mark.usefixtures("client")
class TestStop:
    """The worker ends when it is told to, whatever it waits for."""

    @async_in_lab
    @pytest.mark.parametrize("now", [True, False])
    def test_while_a_claim_hangs(self, proxy, kind, now):
        trap = proxy.trap(".claim(", carried_out=False, then="deaf", times=1000)
        work = Work()
        with (
            at_work(kind, proxy.to(**QUICK), work, drain_timeout=timedelta(seconds=0.5)) as worker,
            restoring(proxy),
        ):
            trap.wait()
            worker.worker.stop(now=now)
            wait_until(worker.end.done, PATIENCE)

    @both
    @pytest.mark.usefixtures("no_call_timeout")
    def test_at_once(self, proxy, kind):
        """As after a second signal: not only when the call is given up."""
        trap = proxy.trap(".claim(", carried_out=False, then="deaf", times=1000)
        with at_work(kind, proxy.to(**QUICK), Work()) as worker, restoring(proxy):
            trap.wait()
            worker.worker.stop(now=True)
            wait_until(worker.end.done, PATIENCE)

    def test_whoever_asks_after_it(self, conn):
        """Threads that it does not wait for may still ask something."""
        watch = Watchdog()
        watch.close(PATIENCE)
        with pytest.raises(NoResponse), CallTimeout(watch).guard(conn):
            conn.execute("select pg_sleep(1)")

    @async_in_lab
    def test_while_an_ack_hangs(self, client, proxy, kind, set_call_timeout):
        set_call_timeout(0.5)
        client.enqueue("q")
        trap = proxy.trap("ack_many", carried_out=False, then="deaf", times=1000)
        work = Work()
        with (
            at_work(kind, proxy.to(**QUICK), work, drain_timeout=timedelta(seconds=0.5)) as worker,
            restoring(proxy),
        ):
            trap.wait()
            worker.worker.stop()
            wait_until(worker.end.done, PATIENCE)

    @async_in_lab
    def test_while_a_renewal_hangs(self, client, proxy, kind):
        client.enqueue("q", visibility_timeout=3 * SECOND)
        trap = proxy.trap("heartbeat_many", carried_out=False, then="deaf", times=1000)
        work = Work()
        work.go.clear()
        with (
            at_work(kind, proxy.to(**QUICK), work, drain_timeout=timedelta(seconds=60)) as worker,
            restoring(proxy),
        ):
            trap.wait()
            work.go.set()
            worker.worker.stop()
            wait_until(worker.end.done, PATIENCE)
        assert worker.report.acked == 1
