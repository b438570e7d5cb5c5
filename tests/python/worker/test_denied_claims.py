"""A worker that may not claim cannot know that its queues are idle."""

import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import Client, NotAllowed
from support.postgres.servers import wait_until
from support.worker.handlers import WAIT_TIMEOUT, in_runners


@pytest.fixture
def dsn(client, role):
    client.enqueue("q")
    dsn = role()
    for capability in ("producer", "observer"):
        client.grant_access(conninfo_to_dict(dsn)["user"], capability)
    return dsn


@in_runners("threads", "loop")
def test_until_idle_fails(mode, dsn):
    with Client(dsn) as denied, pytest.raises(NotAllowed) as raised:
        mode.run(denied, lambda _: None)
    assert "the worker capability" in raised.value.hint


@in_runners("threads")
def test_another_worker_waits_for_the_grant(mode, client, dsn, caplog):
    with Client(dsn) as denied, mode.running(denied, lambda _: None) as worker:
        wait_until(lambda: "cannot claim" in caplog.text, WAIT_TIMEOUT)
        client.grant_access(conninfo_to_dict(dsn)["user"], "worker")
        wait_until(lambda: worker.report.acked, WAIT_TIMEOUT)
