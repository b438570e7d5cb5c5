"""Workers neither lose nor repeat jobs when connections are cut, refused or slow."""

import logging
import random
import threading
from collections import Counter
from datetime import timedelta

import pytest

from harness.load.retrying import Retrying
from support.postgres.servers import wait_until
from support.postgres.sql import scalar
from support.worker.proxied_worker import (
    SETTLE,
    WAIT_TIMEOUT,
    Work,
    all_done,
    async_in_lab,
    both,
    effects,
    running_worker,
)
from support.worker.workers import NEVER, SECOND, listening, messages

QUEUE_OPTIONS = {"visibility_timeout": 60 * SECOND}
RUNNING_CLAIMS = """select count(*) from pg_stat_activity
    where datname = current_database() and pid <> pg_backend_pid()
      and state = 'active' and query ~ 'settle_and_claim'"""

cuts = pytest.mark.parametrize("reset", [True, False], ids=["RST", "FIN"])


class TestCut:
    @async_in_lab
    @cuts
    def test_while_idle(self, client, conn, proxy, kind, reset):
        work = Work()
        with running_worker(
            kind, proxy.dsn, work, poll_interval=timedelta(seconds=NEVER)
        ) as worker:
            for count in range(1, 3):
                wait_until(lambda: listening(conn), WAIT_TIMEOUT)
                before = listening(conn)
                assert proxy.cut(reset=reset) >= 2
                # A claim that the server is still running would lease the job to a cut session.
                wait_until(lambda: not scalar(conn, RUNNING_CLAIMS), WAIT_TIMEOUT)
                wait_until(lambda: listening(conn) not in ([], before), WAIT_TIMEOUT)  # noqa: B023
                client.enqueue("q")
                work.wait(count)
            worker.wait(acked=2)
        assert set(work.runs.values()) == {1}

    @async_in_lab
    @cuts
    def test_while_handlers_run(self, client, proxy, kind, reset):
        work = Work()
        work.go.clear()
        client.enqueue_many("q", list(range(4)))
        with running_worker(kind, proxy.dsn, work) as worker:
            work.wait(4)
            proxy.cut(reset=reset)
            work.go.set()
            worker.wait(acked=4)
        assert (worker.report.claimed, worker.report.lost) == (4, 0)
        assert set(work.runs.values()) == {1}

    @async_in_lab
    @pytest.mark.parametrize("executed", [True, False])
    def test_renewals_in_flight(self, client, proxy, kind, executed):
        """A lease outlives renewals that fail."""
        work = Work()
        work.go.clear()
        client.enqueue_many("q", list(range(4)), visibility_timeout=3 * SECOND)
        with running_worker(kind, proxy.dsn, work) as worker:
            work.wait(4)
            for _ in range(2):
                proxy.trap("heartbeat_many", executed=executed).wait()
            wait_until(lambda: proxy.count("heartbeat_many") > 2, WAIT_TIMEOUT)
            work.go.set()
            worker.wait(acked=4)
        assert (worker.report.claimed, worker.report.lost) == (4, 0)
        assert work.lost == []
        assert set(work.runs.values()) == {1}

    @async_in_lab
    @pytest.mark.parametrize("then", ["reset", pytest.param("end", marks=pytest.mark.lab)])
    @pytest.mark.parametrize("executed", [True, False])
    def test_a_claim_in_flight(self, client, conn, proxy, kind, then, executed):
        """If the response to a claim is lost, its jobs run after their leases expire."""
        work = Work()
        client.enqueue_many("q", list(range(10)), visibility_timeout=SECOND)
        trap = proxy.trap("settle_and_claim(", executed=executed, then=then)
        with running_worker(kind, proxy.dsn, work, concurrency=4) as worker:
            trap.wait()
            all_done(conn)
            worker.wait(acked=10)
        assert worker.report.lost == 0
        assert set(work.runs.values()) == {1}
        attempts = Counter(job.attempt for job in work.jobs)
        assert attempts == ({1: 6, 2: 4} if executed else {1: 10})

    @async_in_lab
    @pytest.mark.parametrize("then", ["reset", pytest.param("end", marks=pytest.mark.lab)])
    @pytest.mark.parametrize("executed", [True, False])
    def test_an_ack_in_flight(self, client, conn, proxy, kind, then, executed):
        """The ack is resent and counted once, whether or not the first was committed."""
        work = Work()
        client.enqueue_many("q", list(range(4)))
        trap = proxy.trap(SETTLE, executed=executed, then=then, times=2)
        with running_worker(kind, proxy.dsn, work, concurrency=4) as worker:
            trap.wait()
            trap.wait()
            worker.wait(acked=4)
        assert (worker.report.claimed, worker.report.acked, worker.report.lost) == (4, 4, 0)
        assert set(work.runs.values()) == {1}
        all_done(conn)


class TestRefused:
    @async_in_lab
    def test_at_the_start(self, client, proxy, kind, caplog):
        caplog.set_level(logging.DEBUG, "pgq_sql.worker")
        work = Work()
        client.enqueue("q")
        dsn = proxy.dsn
        proxy.refuse()
        with running_worker(kind, dsn, work) as worker:
            wait_until(lambda: len(messages(caplog.records, logging.DEBUG)) >= 4, WAIT_TIMEOUT)
            proxy.accept()
            worker.wait(acked=1)
            wait_until(lambda: outage_logs(caplog) == (1, 1), WAIT_TIMEOUT)
        assert set(work.runs.values()) == {1}
        assert outage_logs(caplog) == (1, 1)

    @async_in_lab
    def test_each_outage_is_logged_once(self, client, proxy, kind, caplog):
        """Several components fail, but the start and the end are each logged once."""
        caplog.set_level(logging.DEBUG, "pgq_sql.worker")
        work = Work()
        work.go.clear()
        client.enqueue_many("q", list(range(2)), visibility_timeout=10 * SECOND)
        with running_worker(kind, proxy.dsn, work, poll_interval=timedelta(seconds=0.05)) as worker:
            work.wait(2)
            for outages in range(1, 3):
                caplog.clear()
                proxy.refuse()
                proxy.cut()
                failed = set()
                while not {"worker", "listener"} <= failed:
                    failed = {
                        message.partition(":")[0]
                        for message in messages(caplog.records, logging.DEBUG)
                    }
                    assert not messages(caplog.records, logging.INFO)
                    threading.Event().wait(0.01)
                proxy.accept()
                wait_until(lambda: messages(caplog.records, logging.INFO), WAIT_TIMEOUT)
                assert outage_logs(caplog) == (1, 1), f"outage {outages}"
            work.go.set()
            worker.wait(acked=2)
        assert set(work.runs.values()) == {1}
        assert worker.report.lost == 0


def outage_logs(caplog):
    """Return the numbers of logged outage starts and outage ends."""
    started = [
        one for one in messages(caplog.records, logging.WARNING) if "still unavailable" not in one
    ]
    # Skip the worker's start-up line.
    ended = [one for one in messages(caplog.records, logging.INFO) if one.startswith("database ")]
    assert all(
        message.startswith("database unavailable, retrying: OperationalError: ")
        for message in started
    )
    assert all(message.startswith("database available again after") for message in ended)
    return len(started), len(ended)


@pytest.mark.lab
@both
def test_high_latency(client, conn, proxy, kind):
    proxy.delays = 0.2, 0.2
    work = Work(transaction=True)
    client.enqueue_many("q", list(range(20)))
    with running_worker(kind, proxy.dsn, work, concurrency=10) as worker:
        worker.wait(acked=20)
    assert (worker.report.claimed, worker.report.lost) == (20, 0)
    assert set(work.runs.values()) == {1}
    assert set(effects(conn).values()) == {1}
    all_done(conn)


@pytest.mark.lab
@both
@pytest.mark.parametrize("seed", [1, 2])
def test_random_faults(client, conn, proxy, kind, seed):
    """Each job has exactly one effect after a series of overlapping faults."""
    rng = random.Random(seed)
    count = 400
    client.enqueue_many("q", list(range(count)), visibility_timeout=2 * SECOND, max_attempts=1000)
    work = Work(transaction=True)
    statements = (
        "settle_and_claim(",
        *SETTLE,
        "heartbeat_many",
        "COMMIT",
        "BEGIN",
        "require_lease",
    )
    with running_worker(kind, proxy.dsn, work, concurrency=8, prefetch=8) as worker:
        for _ in range(60):
            match rng.randrange(5):
                case 0:
                    proxy.cut(reset=rng.random() < 0.5)
                case 1:
                    proxy.refuse()
                    proxy.cut(rng.choice(statements))
                case 2 | 3:
                    proxy.trap(
                        rng.choice(statements),
                        executed=rng.random() < 0.7,
                        then=rng.choice(["reset", "end"]),
                    )
                case 4:
                    proxy.delays = rng.random() / 20, rng.random() / 20
            threading.Event().wait(rng.random() / 10)
            proxy.accept()
        proxy.disarm()
        proxy.delays = 0.0, 0.0
        all_done(conn)
        assert not worker.end.done()
    assert len(effects(conn)) == count
    assert set(effects(conn).values()) == {1}


@pytest.mark.lab
def test_resent_enqueue_with_dedup_key_runs_once(database, proxy):
    """A short version of `make lab ARGS=network`."""
    run = Retrying(database, proxy, seed=1)

    assert run.run(3) == {"lost": 0, "done twice": 0}
    assert run.enqueued > 20
    assert run.repeated > 3


@pytest.mark.lab
def test_resent_enqueue_without_dedup_key_can_run_twice(database, proxy):
    """Shows that the previous test can detect duplicates."""
    assert Retrying(database, proxy, seed=1, keyed=False).run(3)["done twice"]
