"""A flood of notifications must not become a flood of looks into the queue."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING, Any

import psycopg
import pytest

from harness.notification_flood import A_SECOND, disturb, flood
from pgq_sql import Client
from support.proxied_worker import PATIENCE, Work, at_work, both
from support.servers import wait_until
from support.workers import listening

if TYPE_CHECKING:
    from collections.abc import Iterator

    from support.fixtures import AsRole
    from support.proxy import Proxy
    from support.servers import Connection

SECONDS = 4.0


@pytest.fixture
def client(database: str) -> Iterator[Client]:
    with Client(database) as client:
        client.create_queue("q")
        yield client


@both
def test_an_idle_worker_looks_once_more_in_an_interval(
    client: Client, conn: Connection, database: str, as_role: AsRole, kind: str
) -> None:
    """Whatever they say, and whoever sent them: channels have no privileges."""
    came = disturb(kind, database, conn, as_role(), SECONDS)
    assert came.sent >= A_SECOND * SECONDS / 2
    assert came.too_many == 0, came


@both
def test_a_flood_on_other_channels_leads_to_nothing(
    client: Client, conn: Connection, database: str, proxy: Proxy, kind: str
) -> None:
    work = Work()
    options: dict[str, Any] = {"poll_interval": timedelta(seconds=1000.0), "listener_dsn": database}
    with at_work(kind, proxy.dsn, work, **options) as worker, psycopg.connect(database) as other:
        wait_until(lambda: listening(conn), PATIENCE)
        wait_until(lambda: proxy.count(".claim(") >= 8, PATIENCE)
        before = proxy.count(".claim(")
        other.autocommit = True
        flood(other, "another", 1.0)
        assert proxy.count(".claim(") <= before + 2
        client.enqueue("q")
        worker.wait(acked=1)
    assert set(work.runs.values()) == {1}
