"""A worker claims transactional jobs only as far as it has transactions for them."""

import asyncio
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import timedelta

import pytest
from psycopg_pool import ConnectionPool

from pgq_sql import AsyncClient, Client, Consumer
from pgq_sql.tasks import Tasks, current_job
from pgq_sql.worker._core._prefetch import Prefetch
from pgq_sql.worker._runtime import _transaction_slots
from support.postgres.servers import wait_until
from support.worker.workers import WAIT_TIMEOUT, running, set_timings

LIMIT = 3


@pytest.fixture(autouse=True)
def few_transactions(monkeypatch):
    monkeypatch.setattr(_transaction_slots, "MAX_TRANSACTIONS", LIMIT)


class App:
    """Tasks that record their start, and end when the test allows it."""

    def __init__(self, client, kind, plain_queue):
        self.client, self.kind, self.tasks = client, kind, Tasks(client)
        self.began, self.ended = [], set()
        self.ends_all = False

        @self.tasks.task(queue="q", transactional=True)
        def book(conn, name: str) -> None:
            self.work(name)

        @self.tasks.task(queue=plain_queue)
        def plain(name: str) -> None:
            self.work(name)

        @self.tasks.task(queue=plain_queue)
        def unforeseen(name: str) -> None:
            with current_job().transaction():
                self.work(name)

        self.book, self.plain, self.unforeseen = book, plain, unforeseen
        self.tasks.create_queues()

    def work(self, name):
        self.began.append(name)
        wait_until(lambda: self.ends_all or name in self.ended, 2 * WAIT_TIMEOUT)

    def add(self, task, prefix, count, **options):
        return [task.using(**options).enqueue(f"{prefix}{i}").job_id for i in range(count)]

    def wait(self, count):
        wait_until(lambda: len(self.began) >= count, WAIT_TIMEOUT, message=f"{count} starts")

    def pass_time(self):
        """Wait for two further claims, which would have taken any job that the worker wants."""
        for _ in range(2):
            name = f"marker {len(self.began)}"
            self.ended.add(name)
            self.plain.using(queue="markers").enqueue(name)
            wait_until(lambda name=name: name in self.began, WAIT_TIMEOUT)
        self.began[:] = [name for name in self.began if not name.startswith("marker")]

    @contextmanager
    def running(self, *queues, alone=False, **options):
        self.client.create_queue("markers")
        queues = ["q"] if alone else [*self.tasks.queues, *queues, "markers"]
        own = AsyncClient(self.client._database.conninfo)

        async def run():
            async with own:
                await worker.run()

        with self.tasks.bind(self.client, own), ThreadPoolExecutor(1) as pool:
            if self.kind == "threads":
                worker = self.tasks.worker(queues, concurrency=12, **options)
                finished = pool.submit(worker.run)
            else:
                worker = self.tasks.async_worker(queues, concurrency=12, **options)
                finished = pool.submit(asyncio.run, run())
            try:
                yield worker
            finally:
                self.ends_all = True
                worker.stop()
                finished.result(WAIT_TIMEOUT)


@pytest.fixture(params=["threads", "loop"])
def kind(request):
    return request.param


@pytest.fixture
def app(client, kind):
    """Queue q has only transactional tasks."""
    return App(client, kind, "other")


@pytest.fixture
def mixed(client, kind):
    return App(client, kind, "q")


@pytest.fixture
def no_prefetch(monkeypatch):
    monkeypatch.setattr(Prefetch, "measure", lambda _: None)


@pytest.fixture
def after_fast_jobs(monkeypatch, no_prefetch):
    """Workers prefetch 4 jobs of each kind, until they return some."""
    init = Prefetch.__init__

    def fast(self, _limit, **options):
        init(self, 4, **options)
        self.calls.per_second = self.transactional.per_second = 1e6

    monkeypatch.setattr(Prefetch, "__init__", fast)


def leased(conn, queue="q"):
    query = "select count(*) from pgq_sql.jobs where state = 'running' and queue = %s"
    return conn.execute(query, [queue]).fetchone()[0]


def test_the_other_jobs_are_left_to_other_workers(app, conn):
    app.add(app.book, "a", 5)
    with app.running(prefetch=0) as worker:
        app.wait(LIMIT)
        app.pass_time()
        assert (leased(conn), worker.report.released) == (LIMIT, 0)
        app.ended.add("a0")
        app.wait(LIMIT + 1)
    assert app.began[LIMIT] == "a3"


def test_the_limit_is_counted_across_queues(client, conn):
    app = App(client, "threads", "other")
    second = app.tasks.task("second", queue="second", transactional=True)(
        lambda _conn, name: app.work(name)
    )
    app.tasks.create_queues()
    app.add(app.book, "a", 5)
    app.add(second, "b", 5)
    with app.running(prefetch=0):
        app.wait(LIMIT)
        app.pass_time()
        assert leased(conn) + leased(conn, "second") == LIMIT


@pytest.mark.usefixtures("after_fast_jobs", "prefetch_releases")
def test_prefetched_jobs_are_returned_and_do_not_start_after_a_pause(app, conn):
    app.add(app.book, "a", 9, max_attempts=2)
    with app.running() as worker:
        app.wait(LIMIT)
        app.client.pause_queue("q")
        wait_until(lambda: leased(conn) == LIMIT and worker.report.released, WAIT_TIMEOUT)
        app.ends_all = True
        wait_until(lambda: not leased(conn), WAIT_TIMEOUT)
        app.pass_time()
        assert len(app.began) == LIMIT
    assert conn.execute("select max(attempt) from pgq_sql.jobs").fetchone() == (0,)


@pytest.mark.usefixtures("after_fast_jobs")
def test_prefetched_jobs_do_not_start_after_a_stop(app, conn):
    app.add(app.book, "a", 9)
    with app.running() as worker:
        wait_until(lambda: leased(conn) > LIMIT, WAIT_TIMEOUT)
        app.wait(LIMIT)
        worker.stop()
        wait_until(lambda: leased(conn) == LIMIT, WAIT_TIMEOUT)
    assert len(app.began) == LIMIT


@pytest.mark.usefixtures("after_fast_jobs")
def test_a_job_without_a_transaction_blocks_no_other(app, conn):
    app.add(app.book, "a", 9)
    with app.running():
        wait_until(lambda: leased(conn) > LIMIT, WAIT_TIMEOUT)
        app.add(app.plain, "p", 20)
        app.wait(12)
        assert sum(name.startswith("p") for name in app.began) == 12 - LIMIT


@pytest.mark.usefixtures("after_fast_jobs")
def test_a_last_attempt_does_not_wait(app, conn):
    app.add(app.book, "a", 9, max_attempts=1)
    with app.running(alone=True) as worker:
        app.wait(LIMIT)
        wait_until(lambda: worker.report.released and leased(conn) == LIMIT, WAIT_TIMEOUT)
        app.ends_all = True
        app.wait(9)


@pytest.mark.usefixtures("no_prefetch")
def test_the_plain_jobs_of_a_mixed_queue_get_every_slot(mixed):
    mixed.add(mixed.book, "a", LIMIT)
    mixed.add(mixed.plain, "p", 20)
    with mixed.running():
        mixed.wait(12)
        assert sum(name.startswith("p") for name in mixed.began) == 12 - LIMIT


@pytest.mark.usefixtures("no_prefetch")
def test_a_mixed_queue_is_claimed_until_a_job_lacks_a_transaction(mixed, conn):
    mixed.add(mixed.book, "a", 9)
    with mixed.running():
        wait_until(lambda: leased(conn) > LIMIT, WAIT_TIMEOUT)
        mixed.wait(LIMIT)
        mixed.pass_time()
        assert (len(mixed.began), leased(conn)) == (LIMIT, LIMIT + 1)


@pytest.mark.usefixtures("no_prefetch", "prefetch_releases")
def test_a_returned_job_is_left_to_other_workers(mixed, conn, monkeypatch):
    set_timings(monkeypatch, mixed_queue_pause=1000)
    mixed.add(mixed.book, "a", LIMIT + 1)
    with mixed.running():
        mixed.wait(LIMIT)
        released = "select count(*) from pgq_sql.job where token > 0 and lease_until is null"
        wait_until(lambda: conn.execute(released).fetchone()[0], WAIT_TIMEOUT)
        mixed.pass_time()
        assert leased(conn) == LIMIT
        mixed.ended.add(mixed.began[0])
        mixed.wait(LIMIT + 1)


@pytest.mark.usefixtures("no_prefetch")
def test_a_queue_becomes_mixed_with_its_first_transactional_job(app, conn):
    with app.running():
        app.add(app.book, "a", LIMIT + 1, queue="other")
        wait_until(lambda: leased(conn, "other") == LIMIT + 1, WAIT_TIMEOUT)
        app.add(app.book, "b", 5, queue="other")
        app.wait(LIMIT)
        app.pass_time()
        assert (len(app.began), leased(conn, "other")) == (LIMIT, LIMIT + 1)


@pytest.mark.usefixtures("no_prefetch")
def test_jobs_under_a_rate_are_claimed_only_with_their_transactions(app, conn):
    app.client.create_queue("rate", rate_limit=100, rate_interval=timedelta(hours=1))
    app.add(app.book, "a", LIMIT)
    with app.running("rate"):
        app.wait(LIMIT)
        app.add(app.book, "r", 5, queue="rate")
        app.pass_time()
        assert leased(conn, "rate") == 0
        app.ended.add("a0")
        app.wait(LIMIT + 1)
        app.pass_time()
        assert leased(conn, "rate") == 1


@pytest.mark.usefixtures("no_prefetch")
def test_a_queue_that_waits_for_a_transaction_leaves_its_share_to_others(client):
    app = App(client, "threads", "other")
    client.create_queue("rate", rate_limit=100, rate_interval=timedelta(hours=1))
    app.add(app.book, "a", LIMIT)
    consumers = {"q": None, "other": None, "rate": Consumer(app.plain, weight=1_000_000)}
    with running(app.tasks.worker(consumers)):
        try:
            app.wait(LIMIT)
            app.add(app.book, "r", 5, queue="rate")
            app.ended.update(f"p{i}" for i in range(20))
            app.add(app.plain, "p", 20)
            app.wait(LIMIT + 20)
        finally:
            app.ends_all = True


def test_the_transaction_of_a_lost_job_counts_as_free(app):
    lease = timedelta(seconds=3)
    app.add(app.book, "a", LIMIT, visibility_timeout=lease, max_run_time=lease, max_attempts=1)
    app.add(app.book, "b", 1)
    with app.running(prefetch=0):
        app.wait(LIMIT + 1)
        assert not app.ended


def test_a_task_can_await_a_job_that_needs_a_transaction(client):
    tasks, all_began = Tasks(client), threading.Barrier(LIMIT)

    @tasks.task(queue="q", transactional=True)
    def inner(conn, n: int) -> int:
        return n

    @tasks.task(queue="q", transactional=True)
    def outer(conn, n: int) -> None:
        all_began.wait(WAIT_TIMEOUT)
        job = client.enqueue("q", {"n": n}, headers={"task": "inner"}, keep_done=timedelta(hours=1))
        client.wait(job.job_id, timeout=WAIT_TIMEOUT)

    outer.enqueue_many([outer.using(max_attempts=1).prepare(n) for n in range(LIMIT)])
    assert tasks.worker().run(until_idle=True).acked == 2 * LIMIT


@pytest.mark.usefixtures("no_prefetch")
def test_unforeseen_transactions_do_not_starve_transactional_tasks(app):
    app.add(app.unforeseen, "u", 8)
    with app.running():
        app.wait(LIMIT)
        app.add(app.book, "a", 1)

        def has_begun():
            app.ended.update(app.began[: len(app.ended) + 1])
            time.sleep(0.3)
            app.add(app.unforeseen, f"later {len(app.ended)} ", 1)
            return "a0" in app.began

        wait_until(has_begun, WAIT_TIMEOUT)


def test_a_task_that_fails_before_its_transaction_frees_the_slot(client):
    app = App(client, "threads", "other")
    client.enqueue_many("q", ["not arguments"] * 2 * LIMIT, headers=[{"task": "book"}] * 2 * LIMIT)
    app.add(app.book, "a", LIMIT)
    with app.running():
        app.wait(LIMIT)


def test_a_pool_replaces_the_limit(database):
    with ConnectionPool(database, min_size=LIMIT + 2) as pool:
        app = App(Client(pool), "threads", "other")
        app.add(app.book, "a", LIMIT + 1)
        with running(app.tasks.worker()):
            try:
                app.wait(LIMIT + 1)
            finally:
                app.ends_all = True
