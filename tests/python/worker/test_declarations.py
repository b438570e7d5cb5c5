"""The schedules and queues that a worker declares at start-up."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pytest
from psycopg.conninfo import make_conninfo

from pgq_sql import (
    Client,
    InvalidArgument,
    NotAllowed,
    QueueNotFound,
    Schedule,
    Worker,
)
from pgq_sql.cli._connection import grant_hint
from pgq_sql.tasks import Tasks

OLD, NEW = "0 0 29 2 *", "0 1 29 2 *"


def noop() -> None:
    pass


def application(client, schedules, queue="q", name=None):
    tasks = Tasks(client, application=name)
    task = tasks.task(queue=queue)(noop)
    for schedule, cron in schedules.items():
        tasks.schedule(task.prepare(), name=schedule, cron=cron)
    return tasks


@pytest.fixture
def start(client, caplog):
    """Starts a worker of some version of the tasks, and returns its warnings by schedule."""

    def run(crons, queue="q", name=None, client=client, **options):
        caplog.clear()
        application(client, crons, queue, name).worker(**options).run(until_idle=True)
        lines = [line.split(maxsplit=2) for line in caplog.messages if line.startswith("schedule ")]
        return {name.rstrip(":"): text for _, name, text in lines}

    return run


@pytest.fixture
def limited(as_role):
    """A client with the capabilities that schedules require."""
    info = as_role("producer", "worker").info
    with Client(make_conninfo(info.dsn, password=info.password)) as client:
        yield client


def stored(conn):
    return dict(conn.execute("select name, cron from pgq_sql.schedules"))


def findings(client):
    return [one.finding for one in client.doctor() if "schedule" in one.finding]


def test_without_live_workers_the_last_start_applies(start, conn):
    for cron in (OLD, NEW, OLD):
        assert start({"a": cron}) == {}
        assert stored(conn) == {"a": cron}


def test_taking_the_schedule_of_a_stopped_service_is_reported(start, client, conn):
    start({"a": OLD}, name="shop")
    assert "belonged to another service" in start({"a": NEW}, name="crm")["a"]
    assert stored(conn) == {"a": NEW}
    assert findings(client) == ["conflicting schedule"]


def test_errors_name_the_missing_capability(as_role, client):
    def hint(capability, call):
        info = as_role(capability).info
        dsn = make_conninfo(info.dsn, password=info.password)
        with (
            Client(dsn) as own,
            pytest.raises(NotAllowed) as raised,
            grant_hint(dsn, "pgq_sql", "worker"),
        ):
            call(own)
        return raised.value.hint

    def run(queue, **options):
        return lambda own: Worker(own, {queue: print}, **options).run(until_idle=True)

    assert "'admin'" in hint("worker", run("new", create_queues=True))
    assert "'producer'" in hint("worker", run("q", schedules=[Schedule("a", "q", cron=OLD)]))
    assert "'observer'" in hint(
        "producer", lambda own: Tasks(own).task(queue="q")(noop).enqueue().get_progress()
    )


def test_a_worker_undoes_a_direct_call_only_for_its_own_schedules(start, client, conn):
    start({"a": OLD, "b": OLD})
    for name in "ab":
        client.schedule(name, "q", cron=NEW)
    assert "changed by hand" in start({"a": OLD})["a"]
    assert stored(conn) == {"a": OLD, "b": NEW}
    assert findings(client) == []


def test_declared_schedule_equals_a_direct_call(client):
    day = timedelta(days=1, microseconds=1000)
    arguments = {"name": "a", "queue": "q", "every": day, "payload": None, "keep_done": day}
    arguments |= {"retry_jitter": (0.5, 1.0), "retry_factor": 2, "headers": {"k": [1, 2]}}
    client.schedule(**arguments)
    assert [row.outcome for row in client.declare_schedules("x", [arguments])] == ["unchanged"]
    with pytest.raises(InvalidArgument, match="name of its own"):
        client.declare_schedules("x", [arguments, arguments])


def test_tasks_create_their_queues(client, conn):
    tasks = application(client, {}, "mail")
    tasks.queue("mail", max_attempts=2, dead_letter_queue="undeliverable")
    tasks.queue("q", max_attempts=99)
    with pytest.raises(QueueNotFound) as caught:
        tasks._tasks["noop"].enqueue()
    assert "create_queues()" in caught.value.hint
    assert tasks.create_queues() == ["undeliverable", "mail"]
    assert asyncio.run(tasks.async_create_queues()) == []
    attempts = dict(conn.execute("select queue, max_attempts from pgq_sql.queues"))
    assert attempts == {"mail": 2, "q": 25, "undeliverable": 25}
    assert tasks.queues == ["mail"]
    with pytest.raises(TypeError, match="unknown queue setting attempts"):
        tasks.queue("x", attempts=1)
    tasks.queue("undeliverable", dead_letter_queue="mail")
    with pytest.raises(InvalidArgument, match="cycle"):
        tasks.create_queues()


def test_concurrent_workers_create_named_queues(client, conn):
    def run(create):
        options = {"schedules": [Schedule("a", "ticks", cron=OLD)], "create_queues": create}
        return Worker(client, {"new": print, "tenant.*": print}, **options).run(until_idle=True)

    with pytest.raises(QueueNotFound) as caught:
        run(False)
    assert "--create-queues" in caught.value.hint
    with ThreadPoolExecutor() as pool:
        list(pool.map(run, [True] * 3))
    assert {name for (name,) in conn.execute("select queue from pgq_sql.queues")} == {
        "new",
        "q",
        "ticks",
    }


def test_only_a_missing_queue_requires_the_admin_capability(start, limited):
    start({}, client=limited, create_queues=True)
    with pytest.raises(NotAllowed, match="may not create queue new"):
        start({}, "new", client=limited, create_queues=True)
    with pytest.raises(NotAllowed, match="may not create queue new"):
        application(limited, {}, "new").create_queues()
