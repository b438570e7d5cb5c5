"""Trees of typed calls, and the typed results of their children."""

import asyncio
import json
import pickle
from dataclasses import asdict
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from uuid import uuid4

import psycopg
import pytest

from pgq_sql import (
    AsyncClient,
    Child,
    Client,
    DeadLetter,
    InvalidArgument,
    InvalidState,
    JobCancelled,
    JobFailed,
    QueueNotFound,
    ResultNotKept,
)
from pgq_sql.tasks import Tasks, async_current_job, current_job
from pgq_sql.testing import assert_enqueued, drain
from pgq_sql.tracing import TracedClient
from support.integrations.spans import recording
from support.worker.modes import MODES, QUEUE

HOUR = timedelta(hours=1)
each_mode = pytest.mark.parametrize("mode", [mode for mode in MODES if mode.typed], ids=str)

tasks = Tasks(Client())


@tasks.task(queue=QUEUE)
def price(cents: int) -> Decimal:
    if cents < 0:
        raise DeadLetter("no such item")
    return Decimal(cents) / 100


@tasks.task(queue=QUEUE)
async def delivery(day: int) -> date | None:
    return date(2030, 1, day) if day else None


@tasks.task(queue=QUEUE)
def unstored():
    with current_job().transaction():
        return 1


@tasks.task(queue=QUEUE)
def notify() -> None:
    with current_job().transaction():
        pass


@tasks.task(queue=QUEUE)
def total() -> Decimal:
    return sum(map(price.result_of, current_job().child_results()), Decimal(0))


@tasks.task(queue=QUEUE)
async def describe(names: list[str]) -> list[str]:
    lines = []
    for name, child in zip(names, await async_current_job().child_results(), strict=True):
        try:
            lines.append(repr(globals()[name].result_of(child)))
        except (JobFailed, ResultNotKept) as error:
            lines.append(type(error).__name__)
    return lines


@tasks.task(queue=QUEUE)
def fan_out(items: list[int]) -> None:
    with current_job().transaction() as conn:
        total.using(children=map(price.prepare, items), conn=conn).enqueue()


@pytest.fixture(autouse=True)
def bound(client, monkeypatch):
    client.alter_queue(QUEUE, keep_done=HOUR)
    monkeypatch.setattr("support.worker.mode_tasks.tasks", tasks)
    with tasks.bind(client):
        yield


@pytest.fixture(params=["sync", "async"])
def enqueue(request):
    if request.param == "sync":
        return lambda task: task.enqueue()
    return lambda task: asyncio.run(task.async_enqueue())


def stored(conn):
    return conn.execute("select count(*) from pgq_sql.jobs").fetchone()[0]


def described(*calls):
    names = [call.task.name for call in calls]
    return describe.using(children=calls, on_dead="run").enqueue(names)


@each_mode
def test_a_parent_reads_the_typed_results_of_several_tasks(client, mode):
    nested = total.using(children=[price.prepare(150), price.prepare(25)]).prepare()
    empty = total.using(children=[]).prepare()
    job = described(delivery.prepare(2), nested, empty, delivery.prepare(0), notify.prepare())

    mode.run(client)

    assert job.result(0) == [
        "datetime.date(2030, 1, 2)",
        "Decimal('1.75')",
        "Decimal('0')",
        "None",
        "None",
    ]


@each_mode
def test_children_without_a_result_raise(client, mode):
    job = described(price.prepare(-1), price.prepare(1), unstored.prepare())
    client.cancel(client.child_results(job.job_id)[1].child_id)

    mode.run(client)

    assert job.result(0) == ["JobFailed", "JobCancelled", "ResultNotKept"]


@each_mode
def test_a_fan_out_in_a_handler_runs_its_parent_also_without_children(client, mode):
    fan_out.enqueue([100, 200])
    fan_out.enqueue([])

    mode.run(client)

    parents = assert_enqueued(client, task=total, state="done")
    assert sorted(total.job(one.job_id).result(0) for one in parents) == [0, 3]


def test_each_call_has_its_own_options(client, enqueue):
    client.create_queue("other")
    key, later = uuid4(), datetime(2100, 1, 1, tzinfo=UTC)
    first = price.using(queue="other", priority=3, headers={"a": 1}, external_id=key, run_at=later)
    second = price.using(max_attempts=2, delay=HOUR, group_key="g", retry_jitter=(0.5, 1))

    job = enqueue(total.using(children=[first.prepare(1), second.prepare(2)]).using(priority=7))

    root, one, two = client.list_jobs()
    assert (job.job_id, job.outcome) == (root.job_id, "inserted")
    assert (root.state, root.priority, root.headers) == ("waiting", 7, {"task": "total"})
    assert (one.queue, one.priority, one.run_at) == ("other", 3, later)
    assert first.enqueue(1).job_id == one.job_id  # found by its external id
    assert one.headers == {"task": "price", "a": 1}
    assert (two.queue, two.state, two.max_attempts, two.group_key) == (QUEUE, "scheduled", 2, "g")
    assert one.parent_id == two.parent_id == root.job_id
    assert_enqueued(client, task=price.prepare(2), n=1)


def test_a_tree_joins_a_transaction(client, conn, database, enqueue):
    with psycopg.connect(database) as session:

        @Tasks(client, conn=lambda: session).task(queue=QUEUE)
        def parent() -> None: ...

        children = [price.prepare(1)]
        enqueue(parent.using(children=children))
        total.using(children=children, conn=session).enqueue()
        total.using(children=[price.using(conn=session).prepare(1)], conn=session).enqueue()
        enqueue(parent.using(children=children, autocommit=True))
        assert stored(conn) == 2
    assert stored(conn) == 8


async def enqueue_and_roll_back(database):
    async with await psycopg.AsyncConnection.connect(database) as session:
        await total.using(children=[price.prepare(1)], conn=session).async_enqueue()
        cursor = await session.execute("select count(*) from pgq_sql.jobs")
        assert await cursor.fetchone() == (2,)
        await session.rollback()


def test_a_tree_joins_an_async_transaction(conn, database):
    asyncio.run(enqueue_and_roll_back(database))
    assert stored(conn) == 0


def test_a_failure_can_cancel_the_rest_of_a_chain(client):
    link = total.using(on_dead="cancel")
    job = link.using(children=[link.using(children=[price.prepare(-1)]).prepare()]).enqueue()
    drain(client, tasks)
    with pytest.raises(JobCancelled):
        job.result(0)


def test_a_tree_can_be_the_child_of_a_job(client):
    outer = total.enqueue()
    total.using(children=[price.prepare(100)], parent_id=outer.job_id).enqueue()
    drain(client, tasks, reraise=True)
    assert outer.result(0) == 1


def test_a_duplicate_root_adds_no_children(conn):
    parent = total.using(children=(price.prepare(n) for n in (1, 2)), dedup_key="k")
    assert [parent.enqueue().outcome for _ in range(2)] == ["inserted", "existing"]
    assert stored(conn) == 3


def test_a_duplicate_is_not_a_child(client):
    call = price.using(dedup_key="k").prepare(1)
    job = total.using(children=[call, call]).enqueue()
    assert len(client.child_results(job.job_id)) == 1


def test_children_belong_to_the_copy_and_can_be_removed(conn):
    total.using(children=[price.prepare(1)]).using(children=[]).enqueue()
    total.enqueue()
    assert stored(conn) == 2


def test_a_tree_has_one_span(database, monkeypatch):
    with recording(monkeypatch) as spans, TracedClient(database) as client, tasks.bind(client):
        parent = total.using(children=[price.prepare(1)])
        parent.enqueue()
        trace_id = spans.one(f"send {QUEUE}").context.trace_id
        parent.enqueue()
        traced = [f"{trace_id:032x}" in job.headers["traceparent"] for job in client.list_jobs()]
    assert traced == [True, True, False, False]


def chain(depth):
    task = total
    for _ in range(depth):
        task = total.using(children=[task.prepare()])
    return task


def test_the_deepest_tree(conn):
    chain(50).enqueue()
    assert stored(conn) == 51
    with pytest.raises(InvalidArgument, match="more than 50 levels"):
        chain(51).enqueue()


@pytest.mark.parametrize(
    ("options", "error", "message"),
    [
        ({"conn": object()}, InvalidArgument, "conn applies to the whole tree.*child price"),
        ({"autocommit": True}, InvalidArgument, "autocommit applies to the whole tree"),
        ({"parent_id": 1}, InvalidArgument, "parent_id applies to the whole tree"),
        ({"max_attempts": 0}, InvalidArgument, "max_attempts"),
        ({"run_at": datetime.min}, InvalidArgument, "time zone"),
        ({"queue": "missing"}, QueueNotFound, "missing"),
    ],
)
def test_a_bad_descendant_enqueues_nothing(conn, enqueue, options, error, message):
    inner = total.using(children=[price.using(**options).prepare(1)])
    with pytest.raises(error, match=message):
        enqueue(total.using(children=[price.prepare(1), inner.prepare()]))
    assert stored(conn) == 0


def test_children_must_be_calls():
    with pytest.raises(TypeError, match="list of calls, not Call"):
        total.using(children=price.prepare(1))
    with pytest.raises(TypeError, match=r"children\[1\] must come from prepare.* is a Task"):
        total.using(children=[price.prepare(1), price])


def test_batches_and_schedules_reject_children(conn):
    parent = total.using(children=[price.prepare(1)])
    with pytest.raises(InvalidArgument, match="enqueue_many does not support children"):
        total.enqueue_many([total.prepare(), parent.prepare()])
    with pytest.raises(InvalidArgument, match="enqueue_many does not support children"):
        parent.enqueue_many([total.prepare()])
    with pytest.raises(InvalidArgument, match="schedule does not support children"):
        tasks.schedule(parent.prepare(), every=HOUR)
    assert stored(conn) == 0


def test_the_errors_of_result_of_name_the_child():
    with pytest.raises(JobFailed, match="job 7 is dead: first") as dead:
        price.result_of(Child(7, "dead", None, "first\nsecond"))
    assert (dead.value.job_id, dead.value.error) == (7, "first\nsecond")
    with pytest.raises(JobCancelled, match="job 7 was cancelled"):
        price.result_of(Child(7, "cancelled", None, None))
    with pytest.raises(InvalidState, match="job 7 has not finished"):
        price.result_of(Child(7, None, None, None))
    with pytest.raises(InvalidArgument, match="job 7: task price: result"):
        price.result_of(Child(7, "acked", "2030-01-01", None))
    with pytest.raises(TypeError, match="not list"):
        price.result_of([])


@pytest.mark.parametrize("loads", [None, json.loads])
def test_null_and_a_missing_result_are_plain_rows(client, database, loads):
    job = described(delivery.prepare(0), unstored.prepare())
    client.suspend(job.job_id)
    drain(client, tasks, reraise=True)

    with Client(database, loads=loads) as reader:
        reader.child_results(job.job_id)
        assert reader.get_job(client.enqueue(QUEUE, None).job_id).payload is None
        null, missing = reader.child_results(job.job_id)

    assert delivery.result_of(null) is None
    with pytest.raises(ResultNotKept):
        unstored.result_of(missing)
    for child in null, missing:
        assert child == pickle.loads(pickle.dumps(child)) == Child(**asdict(child))
        assert child == Child(child.child_id, "acked", None, None)


@pytest.mark.parametrize("form", ["chain", "group"])
def test_a_failed_child_stops_its_tree_until_the_redrive(client, form):
    own, ran = Tasks(client), []

    @own.task(queue=QUEUE, name="stage", max_attempts=1)
    def stage(name: str) -> None:
        ran.append(name)
        if ran.count("b") == 1 and name == "b":
            raise OSError("the bank is down")

    first = stage.prepare("a")
    if form == "chain":
        children = [stage.using(children=[first]).prepare("b")]
    else:
        children = [first, stage.prepare("b")]
    job = stage.using(children=children).enqueue("c")
    drain(client, own, reraise=False)
    with pytest.raises(JobCancelled, match="the bank is down"):
        job.result(0)
    client.redrive(queue=QUEUE)
    drain(client, own)
    assert ran == ["a", "b", "b", "c"]


@pytest.mark.parametrize("is_async", [False, True], ids=["Worker", "AsyncWorker"])
@pytest.mark.parametrize("get_job", [current_job, async_current_job])
def test_getting_the_job_is_no_read_of_its_children(client, database, get_job, is_async):
    """Only a task that reads `job.children` runs again after each of its fast children."""
    async_client = AsyncClient(database)
    own, runs = Tasks(client, async_client), []
    client.create_queue("parts")

    @own.task(queue=QUEUE)
    def add_fast_child() -> None:
        runs.append(get_job().job_id)
        if len(runs) < 5:
            client.enqueue("parts", parent_id=runs[0])
            (child,) = client.claim("parts", "other")
            client.ack(child.job_id, child.token)

    async def run_async():
        async with async_client:
            await own.async_worker().run(until_idle=True)

    add_fast_child.enqueue()
    if is_async:
        asyncio.run(run_async())
    else:
        own.worker().run(until_idle=True)

    assert len(runs) == 2
