"""The intervals of renewals and reports, and a worker that lets its database sleep."""

import logging
import threading
import time
from datetime import timedelta

import pytest

from pgq_sql import InvalidArgument, Worker
from pgq_sql.worker._core._leases import Leases
from support.postgres.servers import wait_until
from support.worker.proxied_worker import Work, both, running_worker
from support.worker.workers import (
    WAIT_TIMEOUT,
    Gate,
    kill,
    running,
    set_timings,
    steal,
    unreachable,
)

HOUR = timedelta(hours=1)
OFTEN = timedelta(milliseconds=20)


@pytest.fixture(autouse=True)
def prompt_reports(monkeypatch):
    set_timings(monkeypatch, first_report=0)


def test_short_renew_interval_detects_a_lost_lease_early(client):
    client.enqueue("q", visibility_timeout=HOUR)
    gate = Gate()
    with running(Worker(client, {"q": gate}, renew_interval=OFTEN, poll_interval=HOUR)):
        gate.wait(1)
        steal(client, gate.jobs[0])
        wait_until(gate.jobs[0].lost.is_set, WAIT_TIMEOUT)
        gate.open.set()


@pytest.mark.parametrize(
    ("interval", "seconds"), [(None, 1200), (HOUR / 2, 1800), (HOUR, 2400), (timedelta.max, 2400)]
)
def test_lease_is_renewed_before_it_ends(client, interval, seconds):
    client.enqueue("q", visibility_timeout=HOUR)
    gate = Gate()
    worker = Worker(client, {"q": gate}, renew_interval=interval, listen=False)
    with running(worker):
        gate.wait(1)
        leases = worker._dispatcher._leases
        claim = gate.jobs[0]._claim
        renew_after = leases._wakes_at - claim.starts_at
        gate.open.set()
    assert renew_after == pytest.approx(seconds, rel=0.05)


def test_failed_renewal_does_not_outlast_its_job(client, monkeypatch):
    monkeypatch.setattr(Leases, "_renew", unreachable)
    client.enqueue("q", visibility_timeout=HOUR)
    gate = Gate()
    worker = Worker(client, {"q": gate}, renew_interval=OFTEN)
    with running(worker):
        gate.wait(1)
        wait_until(lambda: not worker.health().ready, WAIT_TIMEOUT)
        gate.open.set()
        wait_until(lambda: worker.health().ready, WAIT_TIMEOUT)


def test_worker_with_a_long_report_interval_stays_live(client, conn):
    with running(Worker(client, {"q": repr}, report_interval=HOUR)):
        wait_until(client.list_workers, WAIT_TIMEOUT)
        conn.execute("update pgq_sql.worker_report set silent_at = silent_at - interval '2 hours'")
        assert [one.state for one in client.list_workers()] == ["live"]


def test_report_interval_has_the_limit_of_the_database(client):
    with pytest.raises(InvalidArgument, match="report_interval must be at most 1 hour"):
        Worker(client, {"q": repr}, report_interval=2 * HOUR)


@both
def test_idle_worker_lets_the_database_sleep(
    client, conn, proxy, sweeps, monkeypatch, caplog, kind
):
    set_timings(monkeypatch, max_short_poll_pause=0.05, first_sweep=0)
    options = {"listen": False, "report_interval": None, "sweep_interval": None}
    earlier = set(threading.enumerate())
    with running_worker(kind, proxy.dsn, Work(), poll_interval=HOUR, **options) as started:
        wait_until(lambda: started.worker.health().ready, WAIT_TIMEOUT)
        dispatcher = started.worker._dispatcher
        wait_until(lambda: dispatcher._next_action_at() > time.monotonic() + 1800, WAIT_TIMEOUT)
        statements = proxy.count("")
        assert kill(conn)
        wait_until(lambda: not proxy.connections, WAIT_TIMEOUT)
        client.enqueue("q")
        # Only the reporter has a timer, for the case that the worker is too busy to poll.
        names = {thread.name for thread in set(threading.enumerate()) - earlier}
        assert not names & {"pgq-listener", "pgq-sweeper"}
        assert (proxy.count(""), proxy.connections) == (statements, 0)
        assert started.worker.health().ready
        dispatcher.wake(["q"])  # in place of the end of the poll interval
        started.wait(acked=1)
    assert [one.message for one in caplog.records if one.levelno >= logging.WARNING] == []
    assert client.list_workers() == []
