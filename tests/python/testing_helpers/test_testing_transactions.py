"""The test helpers work in the test's own transaction, and notice one that they cannot see."""

import asyncio
from contextlib import closing
from datetime import timedelta
from types import SimpleNamespace
from warnings import catch_warnings

import psycopg
import pytest
import sqlalchemy as sa
from psycopg.conninfo import conninfo_to_dict
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session

from pgq_sql import AsyncClient, Client, InvalidState, UncommittedJobsWarning
from pgq_sql.tasks import Tasks, async_current_job
from pgq_sql.testing import (
    _uncommitted,
    assert_enqueued,
    assert_not_enqueued,
    async_assert_enqueued,
    async_assert_not_enqueued,
    async_drain,
    async_drain_on_wait,
    async_enqueued,
    drain,
    drain_on_wait,
    enqueued,
)

KEEP = timedelta(minutes=5)
LATE_RETRY = {"retry_delay": KEEP, "retry_max_delay": KEEP, "retry_jitter": (1, 1)}
NOTES = sa.text("select n from notes order by n")


def note(n):
    return sa.text(f"insert into notes values ({n})")


def url(dsn, driver):
    query = conninfo_to_dict(dsn)
    name, user = query.pop("dbname"), query.pop("user", None)
    query = {key: query[key] for key in ("host", "port") if key in query}
    return sa.URL.create(f"postgresql+{driver}", user, database=name, query=query)


@pytest.fixture
def client(database):
    """A client with the queue `q`. Nothing that the test does may be committed."""
    with Client(database) as client, psycopg.connect(database, autocommit=True) as outside:
        client.create_queue("q", max_attempts=2, keep_done=timedelta(0), **LATE_RETRY)
        outside.execute("create table notes (n int primary key)")
        yield client
        assert client.list_jobs() == []
        assert outside.execute("table notes").fetchall() == []


@pytest.fixture
def conn(client, database):
    with closing(psycopg.connect(database)) as conn:
        yield conn


@pytest.fixture(params=["psycopg", "psycopg2"])
def session(request, client, database):
    """SQLAlchemy's recipe for a rollback after each test."""
    engine = sa.create_engine(url(database, request.param), poolclass=sa.NullPool)
    with engine.connect() as outer:
        outer.begin()
        with Session(outer, join_transaction_mode="create_savepoint") as session:
            yield session


def test_a_drain_runs_jobs_and_their_successors_in_the_transaction(client, conn):
    def handle(job):
        job.set_progress(job.payload)
        if job.payload < 3:
            client.enqueue("q", job.payload + 1, delay=timedelta(days=1), keep_done=KEEP)
        return job.payload

    client.enqueue("q", 1, conn=conn, keep_done=KEEP)
    assert_enqueued(client, "q", payload=1, n=1, conn=conn)
    assert drain(client, {"q*": handle}, with_scheduled=True, conn=conn).acked == 3
    assert_not_enqueued(client, conn=conn)
    done = enqueued(client, state="done", conn=conn)
    assert [job.progress for job in done] == [1, 2, 3]


def test_groups_and_dependencies_advance_within_one_transaction(client, conn):
    for _ in range(3):
        ids = [client.enqueue("q", n, group_key="g", conn=conn).job_id for n in range(5)]
        client.enqueue("q", 5, depends_on=ids, conn=conn)
        runs = drain(client, {"q": lambda _: None}, conn=conn).runs
        assert [run.job.payload for run in runs] == list(range(6))
        conn.execute("select pg_sleep(0.11)")  # the watermark may pass the next time bucket
        client.sweep(conn=conn)


def test_a_failed_statement_undoes_only_the_work_of_its_handler(client, conn):
    for n in (1, 1, 2):
        client.enqueue("q", n, conn=conn)
    handlers = {"q": lambda job: conn.execute(f"insert into notes values ({job.payload})") and None}
    runs = drain(client, handlers, with_scheduled=True, conn=conn).runs
    assert [run.outcome for run in runs] == ["acked", "retried", "acked", "dead"]
    assert conn.execute("table notes").fetchall() == [(1,), (2,)]


def test_a_job_transaction_is_a_savepoint(client, conn):
    def handle(job):
        with job.transaction() as inner:
            inner.execute("insert into notes values (%s)", [job.payload])
            assert job.payload != 2
        if job.payload == 3:
            conn.execute("select 1 / 0")

    for n in (1, 2, 3):
        client.enqueue("q", n, conn=conn)
    runs = drain(client, {"q": handle}, conn=conn).runs
    assert [run.outcome for run in runs] == ["acked", "retried", "acked"]
    assert conn.execute("table notes").fetchall() == [(1,)]
    assert [job.payload for job in enqueued(client, conn=conn)] == [2]


def test_a_coroutine_task_can_open_a_job_transaction(client, conn):
    tasks = Tasks(client)

    @tasks.task(queue="q")
    async def write(n: int) -> None:
        async with async_current_job().transaction() as inner:
            await inner.execute("insert into notes values (%s)", [n])

    write.using(conn=conn).enqueue(7)
    assert drain(client, tasks, reraise=True, conn=conn).acked == 1
    assert conn.execute("table notes").fetchall() == [(7,)]


def test_a_wait_sees_the_transaction(client, conn):
    with drain_on_wait(client, {"q": lambda job: job.payload + 1}, conn=conn):
        assert client.wait(client.enqueue("q", 1, keep_done=KEEP).job_id) == 2


def test_handlers_may_commit_and_roll_back_the_default_session(client, session):
    tasks = Tasks(client, conn=lambda: session)

    @tasks.task(queue="q", keep_done=KEEP)
    def write(n: int, end: str) -> int:
        session.execute(note(n))
        if end:
            getattr(session, end)()
        return n

    for n, end in [(1, "commit"), (2, "rollback"), (1, "commit"), (3, "")]:
        write.enqueue(n, end)
    assert_enqueued(client, task=write, n=4)
    runs = drain(client, tasks).runs
    assert [run.outcome for run in runs] == ["acked", "acked", "retried", "acked"]
    session.rollback()
    assert session.scalars(NOTES).all() == [1, 3]
    assert_enqueued(client, task=write, n=1)
    with drain_on_wait(client, tasks):
        assert write.enqueue(4, "commit").result() == 4


@pytest.mark.parametrize("through", ["connection", "session", "plain session"])
def test_handlers_may_have_sessions_of_their_own(client, session, through):
    outer = session.get_bind()
    if through == "plain session":
        session = Session(outer.engine)
        outer = session.connection()

    def handle(job):
        if job.payload == 3:
            outer.execute(sa.text("select 1 / 0"))
        with Session(outer, join_transaction_mode="create_savepoint") as own:
            own.execute(note(job.payload))
            job.ack(conn=own)
            own.commit()

    with session:
        for n in (1, 1, 3, 2):
            client.enqueue("q", n, conn=session)
        runs = drain(client, {"q": handle}, conn=outer if through == "connection" else session).runs
        assert [run.outcome for run in runs] == ["acked", "retried", "retried", "acked"]
        assert session.scalars(NOTES).all() == [1, 2]


@pytest.mark.parametrize("driver", ["asyncpg", "psycopg"])
def test_an_async_session(client, database, driver):
    async def scenario(async_client, session):
        tasks = Tasks(async_client, conn=lambda: session)

        @tasks.task(queue="q", keep_done=KEEP)
        async def write(n: int) -> int:
            await session.execute(note(n))
            await session.commit()
            return n

        for n in (1, 1, 2):
            await write.async_enqueue(n)
        await async_assert_enqueued(async_client, task=write, n=3)
        with pytest.raises(TypeError, match="await the async_ version"):
            assert_not_enqueued(client, conn=session)
        runs = (await async_drain(async_client, tasks)).runs
        assert [run.outcome for run in runs] == ["acked", "retried", "acked"]
        await async_assert_not_enqueued(client, state="ready", conn=session)
        async with async_drain_on_wait(async_client, tasks):
            jobs = [await write.async_enqueue(n) for n in (3, 4)]
            assert [await job.async_result() for job in jobs] == [3, 4]
        assert (await session.scalars(NOTES)).all() == [1, 2, 3, 4]

        async def in_job_transaction(job):
            async with job.transaction() as inner:
                await inner.execute("insert into notes values (5)")

        await async_client.enqueue("q", 5, conn=session)
        (run,) = (await async_drain(async_client, {"q": in_job_transaction}, conn=session)).runs
        assert run.outcome == "acked" if driver == "psycopg" else "uses asyncpg" in run.error

    async def main():
        engine = create_async_engine(url(database, driver), poolclass=sa.NullPool)
        async with AsyncClient(database) as async_client, engine.connect() as outer:
            await outer.begin()
            async with AsyncSession(outer, join_transaction_mode="create_savepoint") as session:
                await scenario(async_client, session)

    asyncio.run(main())


def test_concurrent_waits_on_an_async_connection(client, database):
    async def main():
        conn = await psycopg.AsyncConnection.connect(database)

        async def handle(job):
            await conn.execute("insert into notes values (%s)", [job.payload])
            return job.payload

        async with AsyncClient(database) as queue, conn, conn.transaction(force_rollback=True):
            async with async_drain_on_wait(queue, {"q": handle}, conn=conn):
                jobs = [await queue.enqueue("q", n, keep_done=KEEP) for n in range(3)]
                assert await asyncio.gather(*(queue.wait(job.job_id) for job in jobs)) == [0, 1, 2]
            assert len(await async_enqueued(queue, state="done", conn=conn)) == 3

    asyncio.run(main())


class TestAnotherTransaction:
    @pytest.fixture(autouse=True)
    def no_grace(self, monkeypatch):
        monkeypatch.setattr(_uncommitted, "GRACE", 0)

    @pytest.mark.parametrize(
        "options",
        [{}, {"delay": timedelta(days=400)}, {"group_key": "g"}, {"dedup_key": "k"}],
        ids=str,
    )
    def test_its_enqueues_stop_checks_that_could_pass_falsely(self, client, conn, options):
        client.enqueue("q", 1, conn=conn, **options)
        for check in (
            lambda: assert_not_enqueued(client),
            lambda: assert_enqueued(client, "q", n=0),
            lambda: drain(client, {"q": print}),
            lambda: asyncio.run(async_assert_not_enqueued(client)),
        ):
            with pytest.raises(InvalidState, match="cannot see"):
                check()
        with pytest.raises(AssertionError) as failure:
            assert_enqueued(client)
        assert "cannot see" in str(failure.value.__cause__)

    def test_checks_answer_and_warn_at_the_call(self, client, conn, database):
        client.enqueue("q", 1, conn=conn)

        async def check():
            await async_assert_not_enqueued(client, "q")
            async with AsyncClient(database) as other:
                assert (await async_drain(other, {"q": asyncio.sleep})).runs == ()

        with catch_warnings(record=True, action="always", category=UncommittedJobsWarning) as found:
            assert_not_enqueued(client, "q")
            assert drain(client, {"*": print}).runs == ()
            asyncio.run(check())
        assert [one.filename for one in found] == [__file__] * 4
        first = check.__code__.co_firstlineno
        assert [one.lineno for one in found[2:]] == [first + 1, first + 3]

    @pytest.mark.parametrize("committed", [True, False])
    def test_another_queue_does_not_count(self, client, conn, committed):
        client.create_queue("audit", conn=None if committed else conn)
        client.enqueue("audit", 1, conn=conn)
        assert_not_enqueued(client, "q")
        assert drain(client, {"q": print}).runs == ()
        for check in (lambda: assert_not_enqueued(client), lambda: drain(client, {"a*": print})):
            with pytest.raises(UncommittedJobsWarning):
                check()

    def test_a_producer_of_many_lanes_counts_for_every_queue(self, client, conn):
        client.create_queue("audit")
        for priority in range(16):
            client.enqueue("audit", 1, priority=priority, conn=conn)
        client.enqueue("q", 1, conn=conn)
        with pytest.raises(UncommittedJobsWarning):
            assert_not_enqueued(client, "q")

    def test_a_role_that_cannot_read_the_queue_ids_is_warned(self, client, conn, server, database):
        name = conninfo_to_dict(database)["dbname"]
        role, password = server.create_role()
        try:
            with server.admin(name) as admin:
                admin.execute("select pgq_sql.grant_access(%s, 'observer')", [role])
            client.enqueue("q", 1, conn=conn)
            with (
                Client(server.dsn(name, role, password)) as observer,
                pytest.raises(UncommittedJobsWarning),
            ):
                assert_not_enqueued(observer, "q")
        finally:
            conn.rollback()
            server.drop_role(role, name)

    def test_a_parked_job_counts(self, client, conn):
        first = client.enqueue("q", 1, group_key="g")
        for options in ({"depends_on": [first.job_id]}, {"group_key": "g"}):
            client.enqueue("q", 2, conn=conn, **options)
            with pytest.raises(InvalidState, match="cannot see"):
                assert_not_enqueued(client, "q", payload=2)
            conn.rollback()
        client.cancel(first.job_id)

    def test_other_work_and_undone_enqueues_do_not_count(self, client, conn):
        conn.execute("insert into notes values (1)")
        conn.execute("select pg_advisory_xact_lock_shared(1)")
        with conn.transaction(force_rollback=True):
            client.enqueue("q", 1, conn=conn)
        assert_not_enqueued(client)
        assert drain(client, {"q": print}).runs == ()

    def test_a_drain_runs_what_it_commits_during_the_check(self, client, conn, monkeypatch):
        monkeypatch.setattr(_uncommitted, "GRACE", 60)
        clock = SimpleNamespace(monotonic=lambda: 0, sleep=lambda _: conn.commit())
        monkeypatch.setattr(_uncommitted, "time", clock)
        client.enqueue("q", 1, conn=conn)
        assert drain(client, {"q": lambda _: None}).acked == 1
