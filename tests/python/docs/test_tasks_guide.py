"""Extracts the application from the guide and the reference of tasks, and runs it."""

import asyncio
import importlib
import re
import sys
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from decimal import Decimal
from functools import partial
from types import SimpleNamespace
from uuid import uuid4

import pytest
from structlog.contextvars import get_contextvars

from pgq_sql import AsyncClient, InvalidArgument
from pgq_sql.tasks import Tasks
from pgq_sql.testing import assert_enqueued, async_drain, drain
from support.pages import text_of

BLOCK = re.compile(r"^```(\w+)\n(?:# (\S+\.py)\n)?(.*?)^```", re.MULTILINE | re.DOTALL)


def blocks(language, file=""):
    """Return the blocks whose first line names `file`, or those that name no file."""
    found = BLOCK.findall(text_of("docs/howto/tasks.md"))
    return [source for *key, source in found if key == [language, file]]


@pytest.fixture
def app(database, tmp_path, monkeypatch):
    """The guide's module, with its queues created."""
    (tmp_path / "app.py").write_text("".join(blocks("python", "app.py")))
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setenv("PGQ_DSN", database)
    module = importlib.import_module("app")
    with module.client:
        module.tasks.create_queues()
        yield module
    del sys.modules["app"]


def test_worker_returns_the_result(app):
    worker = app.tasks.worker()
    with ThreadPoolExecutor() as pool:
        running = pool.submit(worker.run)
        try:
            exec(blocks("python")[0], {})
        finally:
            worker.stop()
        running.result()


def test_options_and_bulk_calls(app, conn):
    orders = [SimpleNamespace(id=uuid4(), total=Decimal(n)) for n in range(2)]
    names = {"session": conn, "order": orders[0], "orders": orders, "timedelta": timedelta}

    with conn.transaction():
        exec("".join(blocks("python")[1:]), {"send_receipt": app.send_receipt, **names})

    assert drain(app.client, app.tasks).acked == 2
    assert_enqueued(app.client, task=app.send_receipt, state="scheduled", n=1)


def test_cancel(app):
    job = app.send_receipt.enqueue(uuid4(), Decimal(1))

    assert [app.cancel_receipt(job.job_id) for _ in range(2)] == [True, False]
    assert job.status() == "cancelled"


def test_shared_resources(client, monkeypatch):
    httpx = pytest.importorskip("httpx2")
    transport = httpx.MockTransport(
        lambda request: httpx.Response(503 if request.url.query else 200, text=request.url.path)
    )
    monkeypatch.setattr(httpx, "AsyncClient", partial(httpx.AsyncClient, transport=transport))
    exec("".join(blocks("python", "pages.py")), names := {})
    client.create_queue("default", keep_done=timedelta(hours=1))

    with names["tasks"].bind(client):
        job = names["fetch"].enqueue("https://example.com/page")
        drain(client, names["tasks"], reraise=True)
        assert job.result(0) == "/page"

        names["fetch"].enqueue("https://example.com/page?down")
        with pytest.raises(RuntimeError, match=r"^HTTP 503"):
            drain(client, names["tasks"], reraise=True)


def test_middleware_serves_both_kinds_of_worker(client, database, caplog):
    names, seen = {}, []
    exec("".join(blocks("python", "request_ids.py")), names)

    def without_await(handler):
        return lambda job: handler(job)

    async def drain_in_loop(tasks):
        async with AsyncClient(database) as async_client:
            await async_drain(async_client, tasks)

    tasks = Tasks(client, middleware=[without_await, names["with_request_id"]])
    record = tasks.task("record", queue="q")(lambda: seen.append(get_contextvars()))
    record.using(headers={"request_id": 1}).enqueue()
    drain(client, tasks)
    assert not caplog.messages
    record.using(headers={"request_id": 2}).enqueue()
    with pytest.raises(InvalidArgument, match="without_await returned a synchronous function"):
        tasks.async_worker()
    tasks = Tasks(client, middleware=[names["with_request_id"]])
    tasks.task("record", queue="q")(lambda: seen.append(get_contextvars()))
    asyncio.run(drain_in_loop(tasks))

    assert seen == [{"request_id": 1}, {"request_id": 2}]


def test_enqueue_from_sql(app, conn):
    conn.execute("".join(blocks("sql")))

    drain(app.client, app.tasks, reraise=True)

    assert app.send_receipt.job(1).result(timeout=0) == "sent 9.90"
