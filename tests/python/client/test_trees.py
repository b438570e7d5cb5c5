"""Trees and dependencies from Python: the clients, and handlers that have children."""

from datetime import UTC, datetime, timedelta

import psycopg
import pytest
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session

import pgq_sql
from pgq_sql import (
    AsyncWorker,
    Child,
    ChildCount,
    Client,
    Report,
    TreeJob,
    Worker,
)
from support.client.clients import live_jobs, run
from support.postgres.sql import scalar

NOW = timedelta(0)


PIPELINE = {
    "queue": "q",
    "payload": "total",
    "children": [{"payload": 1}, {"payload": 2}, {"payload": 3}],
}


@pytest.fixture
def client(database):
    with Client(database) as client:
        client.create_queue("q", retry_delay=NOW, max_attempts=2)
        yield client


def states(conn):
    return conn.execute(
        "select payload, state, parent_id from pgq_sql.all_jobs order by job_id"
    ).fetchall()


class TestClient:
    def test_children_and_their_parent(self, client):
        parent = client.enqueue("q", "p", on_dead="run").job_id
        first = client.enqueue("q", "a", parent_id=parent).job_id
        second, third = client.enqueue_many("q", ["b", "c"], parent_id=parent)
        assert client.child_counts([parent, first]) == [ChildCount(parent, 3, 3, 0, 0)]

        one, two, three = client.claim("q", "me", 9)
        assert (one.payload, one.parent_id, one.children) == ("a", parent, None)
        assert client.ack(one.job_id, one.token, {"n": 1}) == "acked"
        assert client.dead_letter(two.job_id, two.token, "no") == "dead"
        assert client.child_results(parent) == [
            Child(first, "acked", {"n": 1}, None),
            Child(second.job_id, "dead", None, "no"),
            Child(third.job_id, None, None, None),
        ]
        assert client.claim("q", "me") == []
        assert client.cancel(three.job_id) == "cancelled"
        (last,) = client.claim("q", "me")
        assert (last.payload, last.parent_id, last.children) == ("p", None, 3)
        assert client.child_counts([parent]) == [ChildCount(parent, 3, 0, 0, 1, 1)]

    def test_a_failed_chain_counts_as_cancelled_until_the_parent_ends(self, client):
        chains = [{"children": [{"payload": outcome}]} for outcome in ("fails", "succeeds")]
        root = client.enqueue_tree({"queue": "q", "on_dead": "run", "children": chains})[0].job_id
        while (job := client.claim("q", "me")[0]).job_id != root:
            if job.payload == "fails":
                client.dead_letter(job.job_id, job.token)
            else:
                client.ack(job.job_id, job.token)
        assert client.child_counts([root]) == [ChildCount(root, 2, 0, 0, dead=0, cancelled=1)]
        client.ack(root, job.token)
        assert client.child_counts([root]) == []

    @pytest.mark.parametrize(
        ("on_dead", "state"),
        [(None, "cancelled"), ("cancel", "cancelled"), ("run", "running"), ("hold", "suspended")],
    )
    def test_dependencies(self, client, on_dead, state):
        client.enqueue_many("q", ["a", "b"])
        one, two = client.claim("q", "me", 2)
        enqueued = client.enqueue("q", "c", depends_on=[one.job_id, two.job_id], on_dead=on_dead)
        client.ack(one.job_id, one.token)
        waiting = client.get_job(enqueued.job_id)
        assert waiting is not None
        assert (waiting.state, waiting.waits_for) == ("waiting", two.job_id)
        client.dead_letter(two.job_id, two.token)
        assert [job.payload for job in client.claim("q", "me")] == (
            ["c"] if on_dead == "run" else []
        )
        assert client.get_job(enqueued.job_id).state == state

    def test_enqueue_tree(self, client, conn):
        client.create_queue("r")
        tree = {
            "queue": "q",
            "payload": {"delay": None},
            "headers": {"trace": None},
            "children": [
                {
                    "payload": "a",
                    "delay": timedelta(days=1, microseconds=1),
                    "expires_in": timedelta(days=400),
                    "retry_jitter": (0.5, 1.5),
                    "children": ({"queue": "r", "payload": None, "priority": 3},),
                },
                {"payload": "b", "run_at": datetime(2030, 1, 1, tzinfo=UTC), "group_key": "g"},
            ],
        }
        assert client.enqueue_tree(tree) == [
            TreeJob(1, 1, None, "inserted"),
            TreeJob(2, 2, 1, "inserted"),
            TreeJob(3, 3, 2, "inserted"),
            TreeJob(4, 4, 1, "inserted"),
        ]
        rows = conn.execute(
            "select queue, payload, headers, priority, run_at - enqueued_at, expires_at - run_at,"
            " retry_jitter::text, group_key from pgq_sql.jobs order by job_id"
        ).fetchall()
        later = datetime(2030, 1, 1, tzinfo=UTC)
        assert rows[0][:4] == ("q", {"delay": None}, {"trace": None}, 0)
        assert rows[1][1] == "a"
        assert rows[1][4:7] == (timedelta(days=1, microseconds=1), timedelta(days=400), "[0.5,1.5]")
        assert rows[2][:4] == ("r", None, None, 3)
        last = client.get_job(4)
        assert last is not None
        assert (last.run_at, last.group_key, last.parent_id) == (later, "g", 1)

    def test_cancel(self, client, conn):
        tree = {"queue": "q", "children": [{"children": [{}]}, {}]}
        one, two, three, four = client.enqueue_tree(tree)
        assert client.cancel(two.job_id) == "has children"
        assert client.cancel(two.job_id, cascade=True) == "cancelled"
        assert client.cancel(three.job_id) == "gone"
        assert client.cancel_tree(four.job_id) == 2
        assert client.cancel_tree(one.job_id) == 0
        assert live_jobs(conn) == 0

    def test_pause(self, client):
        parent, *children = client.enqueue_tree({"queue": "q", "children": [{}, {}, {}]})
        (running,) = client.claim("q", "me")
        assert client.pause_children(parent.job_id) == 2
        assert client.child_counts([parent.job_id]) == [ChildCount(parent.job_id, 3, 3, 2, 0)]
        client.ack(running.job_id, running.token)
        assert client.claim("q", "me", 9) == []
        assert client.resume_children(parent.job_id) == 2
        assert [job.job_id for job in client.claim("q", "me", 9)] == [
            c.job_id for c in children[1:]
        ]

    @pytest.mark.parametrize(
        ("error", "sqlstate", "call"),
        [
            (pgq_sql.JobNotFound, "JQ003", lambda c: c.enqueue("q", parent_id=9)),
            (pgq_sql.JobNotFound, "JQ003", lambda c: c.enqueue("q", depends_on=[1, 9])),
            (pgq_sql.JobNotFound, "JQ003", lambda c: c.enqueue_many("q", [1], parent_id=9)),
            (pgq_sql.InvalidState, "JQ004", lambda c: c.enqueue("q", parent_id=1, depends_on=[1])),
            (pgq_sql.InvalidArgument, "22023", lambda c: c.enqueue("q", on_dead="no")),
            (pgq_sql.InvalidArgument, "22023", lambda c: c.enqueue("q", depends_on=[1] * 1001)),
            (pgq_sql.InvalidArgument, "22023", lambda c: c.enqueue_tree({})),
            (pgq_sql.QueueNotFound, "JQ001", lambda c: c.enqueue_tree({"queue": "no"})),
            (pgq_sql.InvalidArgument, "22023", lambda c: c.enqueue_tree([])),
            (pgq_sql.InvalidArgument, "22023", lambda c: c.enqueue_tree(None)),
            (pgq_sql.UnknownOption, "JQ005", lambda c: c.enqueue_tree({"queue": "q", "odd": 1})),
            (
                pgq_sql.InvalidArgument,
                "22023",
                lambda c: c.enqueue_tree({"queue": "q", "run_at": datetime(2030, 1, 1)}),
            ),
            (
                pgq_sql.InvalidArgument,
                "22023",
                lambda c: c.enqueue_tree({"queue": "q", "children": [{"priority": "high"}]}),
            ),
            (pgq_sql.InvalidArgument, "22023", lambda c: c.child_results(None)),
        ],
    )
    def test_invalid_calls(self, client, conn, error, sqlstate, call):
        client.enqueue("q")
        with pytest.raises(error) as caught:
            call(client)
        assert (type(caught.value), caught.value.sqlstate) == (error, sqlstate)
        assert live_jobs(conn) == 1

    def test_error_names_the_position_in_the_tree(self, client):
        tree = {"queue": "q", "children": [{}, {"children": [{"queue": "no"}]}]}
        with pytest.raises(pgq_sql.QueueNotFound) as caught:
            client.enqueue_tree(tree)
        assert str(caught.value.detail).startswith("tree.children[2].children[1]: ")


class TestTransactions:
    """A tree becomes visible atomically when its transaction commits."""

    def test_psycopg(self, client, conn, database):
        with psycopg.connect(database) as app_conn:
            parent = client.enqueue("q", "p", conn=app_conn).job_id
            client.enqueue("q", "a", parent_id=parent, conn=app_conn)
            assert live_jobs(conn) == 0
            app_conn.rollback()
            assert live_jobs(conn) == 0
            enqueued = client.enqueue_tree(PIPELINE, conn=app_conn)
            assert client.child_counts([enqueued[0].job_id], conn=app_conn)[0].total == 3
        assert [row[1] for row in states(conn)] == ["waiting", "ready", "ready", "ready"]

    def test_sqlalchemy(self, client, conn, database):
        engine = create_engine(database.replace("postgresql:", "postgresql+psycopg:", 1))
        with Session(engine) as session, session.begin():
            one = client.enqueue("q", "a", conn=session)
            client.enqueue("q", "b", depends_on=[one.job_id], on_dead="run", conn=session)
            client.enqueue_tree(PIPELINE, conn=session)
            assert live_jobs(conn) == 0
        engine.dispose()
        assert [row[1] for row in states(conn)][:3] == ["ready", "waiting", "waiting"]
        report = Worker(client, {"q": lambda _: None}).run(until_idle=True)
        assert report == Report(claimed=6, acked=6)

    def test_async(self, database, conn):
        """Call every tree method in a SQLAlchemy transaction on asyncpg."""

        async def scenario(client):
            engine = create_async_engine(database.replace("postgresql:", "postgresql+asyncpg:", 1))
            async with AsyncSession(engine) as app_conn, app_conn.begin():
                top, *children = await client.enqueue_tree(PIPELINE, conn=app_conn)
                parent = top.job_id
                assert [child.parent_id for child in children] == [parent] * 3
                await client.enqueue("q", 4, parent_id=parent, conn=app_conn)
                await client.enqueue("q", "z", depends_on=[parent], on_dead="hold", conn=app_conn)
                assert await client.pause_children(parent, conn=app_conn) == 4
                counts = [ChildCount(parent, 4, 4, 4, 0)]
                assert await client.child_counts([parent], conn=app_conn) == counts
                assert await client.resume_children(parent, conn=app_conn) == 4
                assert await client.cancel(parent, conn=app_conn) == "has children"
                assert live_jobs(conn) == 0
            await engine.dispose()
            (first,) = await client.claim("q", "me")
            await client.ack(first.job_id, first.token, [1])
            results = await client.child_results(parent)
            assert results[0] == Child(first.job_id, "acked", [1], None)
            assert await client.cancel(parent, cascade=True) == "cancelled"
            assert await client.cancel_tree(parent) == 0
            assert await client.claim("q", "me") == []

        run(database, scenario)
        assert states(conn)[-1] == ("z", "suspended", None)
        assert live_jobs(conn) == 1


class TestWorker:
    def test_parent_reads_the_results_of_its_children(self, client):
        totals = []

        def handle(job):
            if job.children is None:
                return 10 * int(job.payload)
            totals.append(sum(child.result for child in job.child_results()))
            return None

        client.enqueue_tree(PIPELINE)
        report = Worker(client, {"q": handle}).run(until_idle=True)
        assert report == Report(claimed=4, acked=4)
        assert totals == [60]

    def test_handler_enqueues_children(self, client, conn):
        """The children commit with the ack, so a failed attempt leaves no duplicates."""
        attempts = []

        def handle(job):
            if isinstance(job.payload, int):
                return job.payload
            attempts.append((job.attempt, job.children))
            with job.transaction() as app_conn:
                if job.children is None:
                    client.enqueue_many("q", [1, 2, 3], parent_id=job.job_id, conn=app_conn)
                    if job.attempt == 1:
                        raise ValueError("boom")
                else:
                    total = sum(child.result for child in job.child_results())
                    app_conn.execute("insert into totals select %s", [total])
            return None

        conn.execute("create table totals (n integer)")
        client.enqueue("q", "split")
        report = Worker(client, {"q": handle}).run(until_idle=True)
        assert report == Report(claimed=6, acked=5, retried=1)
        assert attempts == [(1, None), (2, None), (1, 3)]
        assert scalar(conn, "select array_agg(n) from totals") == [6]
        assert scalar(conn, "select count(*) from pgq_sql.link") == 0

    def test_async_handlers(self, database):
        totals = []

        async def handle(job):
            if isinstance(job.payload, int):
                return job.payload
            totals.append([child.result for child in await job.child_results()])
            async with job.transaction():
                totals.append([child.result for child in await job.child_results()])
            return None

        async def scenario(client):
            await client.enqueue_tree(PIPELINE)
            report = await AsyncWorker(client, {"q": handle}).run(until_idle=True)
            assert report == Report(claimed=4, acked=4)

        run(database, scenario)
        assert totals == [[1, 2, 3]] * 2

    def test_parent_runs_after_a_child_is_dead_lettered(self, client):
        outcomes = []

        def handle(job):
            if isinstance(job.payload, int):
                if job.payload == 2:
                    raise pgq_sql.DeadLetter("too large")
                return job.payload
            outcomes.extend((child.outcome, child.error) for child in job.child_results())
            return None

        client.enqueue_tree({**PIPELINE, "on_dead": "run"})
        report = Worker(client, {"q": handle}).run(until_idle=True)
        assert report == Report(claimed=4, acked=3, dead=1)
        assert outcomes == [("acked", None), ("dead", "too large"), ("acked", None)]


@pytest.mark.parametrize("link", ["depends_on => '{1}'", "parent_id => 1"])
def test_a_parent_that_woke_early_runs_again_although_it_gained_a_link(client, conn, link):
    conn.execute("set search_path = pgq_sql")
    conn.execute("select create_queue('c'), enqueue('q')")
    conn.execute("select enqueue('c', parent_id => job_id) from claim('q', 'w')")
    conn.execute("select wait_for(1, 1, 'go'), signal(1, 'go')")
    conn.execute("select wait_for(job_id, token, 'go') from claim('q', 'w')")
    conn.execute(f"select enqueue('c', {link})")
    ended = conn.execute("select ack(job_id, token) from claim('c', 'w', 2)").rowcount
    conn.execute("select ack(1, 2)")
    assert conn.execute("select job_id, children from claim('q', 'w')").fetchall() == [(1, ended)]


def test_a_first_child_from_a_savepoint_holds_up_its_released_parent(client, conn):
    conn.execute("set search_path = pgq_sql")
    conn.execute("select create_queue('c'), enqueue('q'), enqueue('c', depends_on => '{1}')")
    conn.execute("select claim('q', 'w')")
    with conn.transaction(), conn.transaction():
        conn.execute("select enqueue('c', parent_id => 1)")
    conn.execute("select release(1, 1)")
    assert conn.execute("select from claim('q', 'w')").rowcount == 0
