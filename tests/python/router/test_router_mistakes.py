"""The messages for common mistakes with a router name their cause."""

import logging
import os
import signal
from datetime import timedelta
from urllib.parse import quote, urlencode

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import Client, Worker, router
from pgq_sql.router._move_shard import MoveShard
from support.commands.cli import UNREACHABLE, pgq
from support.postgres.servers import wait_until
from support.worker.workers import running


def test_missing_role_names_the_shard(cluster):
    """Calls the helper directly, because the router may share its roles with the shards."""
    with (
        psycopg.connect(cluster.dsn) as conn,
        pytest.raises(psycopg.errors.InvalidParameterValue, match="no such role on shard 1"),
    ):
        conn.execute("select pgq_sql._grant_on_shard(1, 'pgq_absent', 'producer')")


def test_failed_connection_to_a_shard_does_not_blame_the_router(cluster):
    error = pgq(cluster.dsn, "router", "add-shard", UNREACHABLE, fails=True).err
    assert error.endswith("Check the shard's connection string.\n")
    cluster.place("q", 1)
    with cluster.down(2):
        error = pgq(cluster.dsn, "router", "move", "q", "2", fails=True).err
    assert error.endswith("See `pgq router shards`.\n")


def test_job_of_another_shard(cluster):
    error = pgq(cluster.shards[2], "job", str(1 << 46), fails=True).err
    assert "belongs to shard 1, and this is shard 2" in error
    for dsn in (cluster.shards[1], cluster.dsn):
        assert "keep_done" in pgq(dsn, "job", str(1 << 46), fails=True).err


def test_sigterm_during_a_move_resumes_the_queue(cluster, monkeypatch):
    cluster.place("q", 1)
    monkeypatch.setattr(
        MoveShard, "import_schedules", lambda *_: os.kill(os.getpid(), signal.SIGTERM)
    )
    pgq(cluster.dsn, "router", "move", "q", "2", fails=True)
    with Client(cluster.dsn) as client:
        assert (client.queue_shard("q").shard, client.queue_stats("q").paused) == (1, False)


def test_move_reports_a_queue_that_stays_paused(cluster):
    cluster.place("q", 1)
    assert pgq(cluster.dsn, "router", "move", "q", "2").err == ""
    pgq(cluster.dsn, "pause", "q")
    assert "pgq resume q" in pgq(cluster.dsn, "router", "move", "q", "1").err


def test_worker_of_a_moved_queue_asks_for_a_restart(cluster, caplog):
    cluster.place("q", 1)
    caplog.set_level(logging.ERROR)
    with Client(cluster.dsn) as client:
        worker = Worker(
            client, {"q": lambda _: None}, find_shard=True, poll_interval=timedelta(seconds=0.05)
        )
        with running(worker):
            wait_until(lambda: worker.health().ready)
            router.move(cluster.dsn, ["q"], 2)
            wait_until(lambda: "moved to another shard, restart the worker" in caplog.text)


def test_a_shard_may_have_a_sqlalchemy_url(cluster):
    options = urlencode(conninfo_to_dict(cluster.shards[1]), quote_via=quote)
    assert router.add_shard(cluster.dsn, f"postgresql+psycopg:///?{options}") == 1
