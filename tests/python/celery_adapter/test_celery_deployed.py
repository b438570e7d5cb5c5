"""Celery's tasks with the worker command, restricted roles, faults and the dashboard."""

import importlib
import os
import re
import signal
import sys
from datetime import timedelta
from decimal import Decimal
from uuid import uuid4

import pytest
from psycopg.conninfo import conninfo_to_dict
from starlette.testclient import TestClient

from pgq_sql import Client, NotAllowed
from pgq_sql.celery.exceptions import Ignore
from pgq_sql.testing import drain
from pgq_sql.web import create_app
from support.commands.forked import start_module
from support.postgres.servers import wait_until

MODULE = "support.celery.shop"
CRASHING = ["crash_in_first_retry", "crash_within_time_limit"]


@pytest.fixture
def shop(client, database, monkeypatch):
    monkeypatch.setattr("pgq_sql.celery._current._tasks", None)
    monkeypatch.setattr("pgq_sql.celery._current._shared", {})
    monkeypatch.setenv("PGQ_DSN", database)
    client.create_queue("default", retry_delay=timedelta(0))
    shop = importlib.import_module(MODULE)
    with shop.tasks.get_client():
        yield shop
    del sys.modules[MODULE]


@pytest.fixture
def dsn_with(role, conn):
    def make(*capabilities):
        user = conninfo_to_dict(dsn := role())["user"]
        for capability in capabilities:
            conn.execute("select pgq_sql.grant_access(%s, %s)", [user, capability])
        return dsn

    return make


def worker(dsn, folder, *flags):
    env = {**os.environ, "PGQ_DSN": dsn}
    arguments = ["worker", f"{MODULE}:tasks", *flags]
    return start_module("pgq_sql", arguments, folder, cwd=folder, env=env)


def test_worker_runs_both_kinds_with_headers_and_middleware(shop, dsn_with, tmp_path):
    shop.tenant.set("acme")
    with (
        worker(dsn_with("worker", "producer"), tmp_path),
        Client(dsn_with("producer", "observer")) as web,
        shop.tasks.bind(web),
    ):
        handle = shop.app.AsyncResult(shop.check_out.enqueue(7).result(60))
        assert handle.get(60) == [7, "acme", {"tenant": "acme", "source": "cart"}]


def test_capabilities_of_a_caller(shop, dsn_with):
    with Client(dsn_with("producer")) as web, shop.tasks.bind(web):
        handle = shop.charge.delay(7)
        with pytest.raises(NotAllowed):
            handle.ready()
    with Client(dsn_with("observer", "control")) as web, shop.tasks.bind(web):
        shop.app.AsyncResult(handle.id).revoke()
        assert shop.app.AsyncResult(handle.id).state == "REVOKED"


@pytest.mark.parametrize("task", CRASHING)
def test_crash_keeps_the_retries_and_their_arguments(shop, database, conn, tmp_path, task):
    handle = getattr(shop, task).delay(10)
    with worker(database, tmp_path) as process:
        process.join(60)
        assert process.exitcode == -signal.SIGKILL
    # Shorten the lease of the killed worker.
    conn.execute("select pgq_sql.heartbeat(id, token, '1 second') from pgq_sql.job")
    with worker(database, tmp_path), pytest.raises(OSError, match="down"):
        handle.get(60)
    runs = (tmp_path / "runs").read_text().splitlines()
    assert runs == [f"retry {n}, page {10 + n}" for n in (0, 1, 1, 2)]


@pytest.mark.parametrize("task", CRASHING)
def test_a_job_runs_again_after_the_crash_of_a_child_process(shop, database, tmp_path, task):
    handle = getattr(shop, task).delay(10)
    with worker(database, tmp_path, "--processes", "1"), pytest.raises(OSError, match="down"):
        handle.get(60)
    runs = (tmp_path / "runs").read_text().splitlines()
    assert runs == [f"retry {n}, page {10 + n}" for n in (0, 1, 1, 2)]


@pytest.mark.parametrize("statement", ["get_progress", "save_retry_state"])
def test_lost_connections_around_a_retry(shop, proxy, statement):
    runs = []

    @shop.app.task(bind=True, max_retries=1)
    def fetch(self, page):
        runs.append(page)
        return page or self.retry(args=[1], countdown=0)

    handle = fetch.delay(0)
    trap = proxy.trap(statement, executed=False, times=3)
    with Client(proxy.dsn) as client, shop.tasks.bind(client):
        wait_until(lambda: shop.tasks.worker().run(until_idle=True) and handle.ready(), 60)
    trap.wait()
    assert (shop.app.AsyncResult(handle.id).get(), runs) == (1, [0, 1])


def test_redrive_restores_the_retries(shop, client):
    runs = []

    @shop.app.task(bind=True, max_retries=1)
    def fail(self):
        runs.append(self.request.retries)
        self.retry(countdown=0)

    fail.delay()
    drain(client, shop.tasks)
    client.redrive(queue="default")
    drain(client, shop.tasks)
    assert runs == [0, 1, 0, 1]


@pytest.mark.parametrize("template", ["current"], indirect=True)
def test_dashboard_search(shop, database):
    values = [123, uuid4(), Decimal("9.90")]
    handles = [shop.charge.delay(value) for value in values]
    with TestClient(create_app(database, auth=lambda _: True)) as web:

        def search(text):
            return sorted(re.findall(r'id="job-(\d+)"', web.get("/jobs", params={"q": text}).text))

        assert [search(f"order_id:{value}") for value in values] == [["1"], ["2"], ["3"]]
        assert search(f"task:{shop.charge.name}") == ["1", "2", "3"]
        assert search(f"external_id:{handles[1].id}") == ["2"]


@pytest.mark.parametrize("ending", ["exception", "reported state"])
def test_lost_connections_at_the_end_of_a_task_do_not_change_its_outcome(shop, proxy, ending):
    @shop.app.task(bind=True)
    def fetch(self):
        if ending == "exception":
            raise KeyError("page")
        self.update_state(state="FAILURE", meta=KeyError("page"))
        raise Ignore

    handle = fetch.delay()
    trap = proxy.trap("save_retry_state", executed=False, times=3)
    with Client(proxy.dsn) as client, shop.tasks.bind(client):
        shop.tasks.worker().run(until_idle=True)
    trap.wait()
    assert handle.state == "FAILURE"
    with pytest.raises(KeyError, match="page"):
        handle.get()
