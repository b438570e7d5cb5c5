"""Concurrent jobs share no attributes that they set on a task."""

import asyncio
import gc
import threading
import weakref
from concurrent.futures import ThreadPoolExecutor
from functools import cached_property
from types import SimpleNamespace
from unittest import mock

import pytest

from pgq_sql import AsyncClient
from pgq_sql.celery import App, Task
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain

CUSTOMERS = range(4)


@pytest.fixture
def tasks(client, monkeypatch):
    monkeypatch.setattr("pgq_sql.celery._current._tasks", None)
    monkeypatch.setattr("pgq_sql.celery._current._shared", {})
    client.create_queue("default")
    return Tasks(client)


@pytest.fixture
def app(tasks):
    return App(tasks)


def work(tasks, concurrency=4):
    tasks.worker(concurrency=concurrency).run(until_idle=True)


class Billing(Task):
    def __init__(self):
        self.lines = []

    def before_start(self, _task_id, args, _kwargs):
        self.from_hook = args[0]

    def __call__(self, customer):
        self.from_call = customer
        return super().__call__(customer)


def test_each_job_reads_what_it_has_set(app, tasks):
    all_have_written = threading.Barrier(len(CUSTOMERS), timeout=60)

    @app.task(bind=True, base=Billing)
    def render(self, customer):
        self.request.customer = customer
        all_have_written.wait()
        return [self.from_call, self.request.customer]

    @app.task(bind=True, base=Billing)
    def bill(self, customer):
        self.invoice = bill.by_name = customer
        self.lines.append(customer)
        seen = render(customer)
        with ThreadPoolExecutor(1) as pool:
            seen.append(pool.submit(lambda: self.invoice).result())
        seen += [bill.invoice, self.by_name, self.from_hook, self.from_call, *self.lines]
        return [*seen, *bill.request.args]

    render.request  # noqa: B018  # the original now has a request for direct calls
    handles = [bill.delay(customer) for customer in CUSTOMERS]
    work(tasks)
    assert [one.get(60) for one in handles] == [[customer] * 9 for customer in CUSTOMERS]
    assert (bill.lines, hasattr(bill, "invoice")) == ([], False)


def test_each_job_fills_its_own_nested_containers(app, tasks):
    all_have_written = threading.Barrier(len(CUSTOMERS), timeout=60)

    class Invoicing(Task):
        def __init__(self):
            self.invoice = {"pages": [{"lines": []}], "lock": threading.Lock()}
            self.invoice["whole"] = self.invoice
            self.first_page = self.invoice["pages"][0]

    @app.task(bind=True, base=Invoicing)
    def bill(self, customer):
        self.invoice["whole"]["pages"][0]["lines"].append(customer)
        all_have_written.wait()
        return self.first_page["lines"]

    handles = [bill.delay(customer) for customer in CUSTOMERS]
    work(tasks)
    assert [one.get(60) for one in handles] == [[customer] for customer in CUSTOMERS]


@pytest.mark.parametrize("is_async", [False, True])
def test_a_cached_attribute_serves_later_jobs_of_its_thread(app, tasks, database, is_async):
    opened = []

    class Connected(Task):
        @cached_property
        def db(self):
            opened.append(1)
            return "connection"

    @app.task(base=Connected)
    def query():
        return query.db

    async def work_async():
        async with AsyncClient(database) as client:
            with tasks.bind(client):
                await tasks.async_worker(concurrency=1).run(until_idle=True)

    handles = [query.delay() for _ in range(3)]
    asyncio.run(work_async()) if is_async else work(tasks, concurrency=1)
    assert [one.get(60) for one in handles] == ["connection"] * 3
    assert len(opened) == (3 if is_async else 1)  # an AsyncWorker starts a thread for each job
    assert "db" not in vars(query)


def test_a_copy_stays_in_its_thread_and_ends_with_it(app, tasks):
    all_run, copies = threading.Barrier(4, timeout=60), weakref.WeakSet()

    class Connected(Task):
        @cached_property
        def opened_in(self):
            return threading.current_thread().name

    @app.task(base=Connected, bind=True)
    def query(self):
        all_run.wait()
        copies.add(self)
        return self.opened_in == threading.current_thread().name

    handles = [query.delay() for _ in range(40)]
    work(tasks)
    assert all(one.get(60) for one in handles)
    gc.collect()  # the threads
    gc.collect()  # their copies, which refer to themselves
    assert not copies


def test_jobs_see_changes_of_the_original(app, tasks):
    read = app.task(lambda self: getattr(self, "url", None), name="read", bind=True)

    def seen():
        handle = read.delay()
        work(tasks)
        return handle.get(60)

    assert seen() is None
    with mock.patch.object(read, "url", "patched", create=True):
        assert seen() == "patched"
    assert seen() is None


def test_a_base_class_may_have_slots_and_delegate(app, tasks):
    class Delegating(Task):
        __slots__ = ("options",)

        def __init__(self):
            self.options = SimpleNamespace(url="set")

        def __getattr__(self, name):
            return getattr(self.options, name)

    handle = app.task(lambda self: self.url, name="read", bind=True, base=Delegating).delay()
    work(tasks)
    assert handle.get(60) == "set"


def test_a_job_may_define_a_task(app, tasks):
    defined = []
    define = app.task(lambda: defined.append(app.task(lambda: 7, name="late")), name="define")
    define.delay()
    work(tasks)
    handle = defined[0].delay()
    work(tasks)
    assert handle.get(60) == 7


def test_a_test_helper_uses_the_original(app, tasks, client):
    note = app.task(lambda self, value: setattr(self, "value", value), name="note", bind=True)
    note.delay(7)
    drain(client, tasks)
    assert note.value == 7
