"""Celery's tasks behind a router and in child processes."""

import importlib
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest
from starlette.testclient import TestClient

from pgq_sql import Client
from pgq_sql.celery import App
from pgq_sql.tasks import Tasks
from pgq_sql.web import create_app
from support.commands.cli import pgq_json
from support.postgres.servers import wait_until

MODULE = "support.celery.crawler"


@pytest.fixture
def load(monkeypatch, tmp_path):
    """Imports the application for a database."""
    monkeypatch.setattr("pgq_sql.celery._current._tasks", None)
    monkeypatch.setattr("pgq_sql.celery._current._shared", {})
    monkeypatch.chdir(tmp_path)

    @contextmanager
    def imported(dsn):
        monkeypatch.setenv("PGQ_DSN", dsn)
        crawler = importlib.import_module(MODULE)
        try:
            with crawler.tasks.get_client():
                yield crawler
        finally:
            del sys.modules[MODULE]

    return imported


@pytest.fixture
def routed(cluster, load):
    cluster.place("pages", 1)
    cluster.place("reports", 2)
    with load(cluster.dsn) as crawler:
        yield crawler


@pytest.fixture
def local(database, client, load):
    client.create_queue("pages")
    client.create_queue("reports")
    with load(database) as crawler:
        yield crawler


@contextmanager
def paused_in_retry(crawler, handle, **options):
    """Yield the future of a worker's report once `fetch` has reported its progress."""
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(crawler.tasks.worker(["pages"], **options).run, until_idle=True)
        try:
            wait_until(lambda: handle.state == "PROGRESS", 30)
            yield running
        finally:
            Path("proceed").touch()


def test_retry_and_progress_through_a_router(routed, cluster):
    fetched, reported = routed.fetch.delay(1), routed.report.delay("acme")
    client = routed.tasks.get_client()
    job_id = client.get_job_by_external_id("pages", fetched.id).job_id
    with paused_in_retry(routed, fetched, find_shard=True) as running:
        assert fetched.info == {"page": 2}
        shown = pgq_json(cluster.dsn, "job", str(job_id))
        assert (shown["retry_state"]["retries"], shown["retry_state"]["failures"]) == (1, 1)
        assert ["OSError: down" in one["error"] for one in shown["errors"]] == [True]
        with TestClient(create_app(cluster.dsn, auth=lambda _: True)) as web:
            assert "<dt>Retries</dt><dd>1</dd>" in web.get(f"/jobs/{job_id}").text
    routed.tasks.worker(["reports"], find_shard=True).run(until_idle=True)
    assert (fetched.get(30), reported.get(30)) == (2, "acme")
    assert running.result().retried == 1


def test_handles_without_the_tasks_through_a_router(routed, cluster):
    done = routed.report.delay("acme")
    routed.tasks.worker(["reports"], find_shard=True).run(until_idle=True)
    waiting = [routed.fetch.delay(1), routed.report.delay("other")]
    with Client(cluster.dsn) as client:
        app = App(Tasks(client))
        assert app.AsyncResult(done.id).get(30) == "acme"
        assert app.AsyncResult("unknown").state == "PENDING"
        for handle in waiting:
            app.AsyncResult(handle.id).revoke()
            assert (app.AsyncResult(handle.id).state, handle.state) == ("REVOKED", "REVOKED")


def test_retry_and_progress_in_a_child_process(local):
    handle = local.fetch.delay(1)
    with paused_in_retry(local, handle, processes=1) as running:
        assert handle.info == {"page": 2}
    assert handle.get(30) == 2
    report = running.result()
    assert (report.retried, report.released) == (1, 0)
