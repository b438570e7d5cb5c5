"""A flood of notifications does not cause a flood of polls."""

from datetime import timedelta

import psycopg
import pytest

from harness.notification_flood import PER_SECOND, flood, flood_idle_worker
from support.postgres.servers import wait_until
from support.worker.proxied_worker import WAIT_TIMEOUT, Work, both, running_worker
from support.worker.workers import listening

pytestmark = pytest.mark.lab

SECONDS = 4.0


@both
def test_a_flood_adds_at_most_one_poll_per_interval(client, conn, database, as_role, kind):
    """Any role can send any payload, because channels have no privileges."""
    result = flood_idle_worker(kind, database, conn, as_role(), SECONDS)
    assert result.sent >= PER_SECOND * SECONDS / 2
    assert result.excess_polls == 0, result


@both
def test_a_flood_on_another_channel_causes_no_polls(client, conn, database, proxy, kind):
    work = Work()
    options = {"poll_interval": timedelta(seconds=1000.0), "listener_dsn": database}
    with (
        running_worker(kind, proxy.dsn, work, **options) as worker,
        psycopg.connect(database) as other,
    ):
        wait_until(lambda: listening(conn), WAIT_TIMEOUT)
        wait_until(lambda: proxy.count("settle_and_claim(") >= 8, WAIT_TIMEOUT)
        before = proxy.count("settle_and_claim(")
        other.autocommit = True
        flood(other, "another", 1.0)
        assert proxy.count("settle_and_claim(") <= before + 2
        client.enqueue("q")
        worker.wait(acked=1)
    assert set(work.runs.values()) == {1}
