"""A worker warns at start of declared settings that an existing queue lacks."""

import asyncio
from datetime import timedelta

import pytest
from psycopg.conninfo import make_conninfo

from pgq_sql import UNLIMITED, AsyncClient, Client, InvalidArgument
from pgq_sql.client._new_queues import apply_settings
from pgq_sql.tasks import Tasks

HOUR, DAY = timedelta(hours=1), timedelta(days=1)
MANY = {
    "max_attempts": 7,
    "visibility_timeout": timedelta(seconds=90, microseconds=1500),
    "retry_backoff": "linear",
    "retry_factor": 1.1,
    "retry_delay": timedelta(seconds=2),
    "retry_max_delay": HOUR,
    "retry_jitter": (0.5, 1),
    "expires_in": 400 * DAY,
    "keep_done": DAY,
    "keep_dead": 14 * DAY,
    "max_run_time": HOUR,
    "max_running": 3,
    "rate_limit": 5,
    "rate_interval": HOUR,
    "group_limit": UNLIMITED,
    "group_rate_limit": 4,
    "notify": False,
    "max_payload": 1000,
    "dead_letter_queue": "dead",
}
OPTIONS = {"group_order": "round_robin", "max_backlog": 0, "group_rate_interval": "2 minutes"}


def noop() -> None:
    pass


def declaring(client, **settings):
    tasks = Tasks(client)
    tasks.task(queue="q")(noop)
    tasks.queue("q", **settings)
    return tasks


@pytest.fixture
def start(client, caplog):
    """Starts a worker that declares these settings for the queue "q", and returns its warnings."""

    def run(client=client, **settings):
        caplog.clear()
        declaring(client, **settings).worker().run(until_idle=True)
        return list(caplog.messages)

    return run


def apply(client, **settings):
    """Do what `pgq migrate` does with this declaration."""
    apply_settings(client, declaring(client, **settings)._creation_order(), None)


def differing(warning):
    return set(warning.partition("declaration in ")[2].partition(".")[0].split(", "))


def test_the_command_applies_every_setting(start, client):
    for name in "ab":
        client.create_limit(name, 1, HOUR)
    # The worker would not serve a queue that lacks them.
    client.alter_queue("q", rate_limit=1, group_rate_limit=1, limits=["a", "b"])
    (warning,) = start(**MANY, limits=["a"], options=OPTIONS)
    assert differing(warning) == {*MANY, "limits", *OPTIONS}
    apply(client, **MANY, limits=["b", "a"], options=OPTIONS)
    assert start(**MANY, limits=["b", "a"], options=OPTIONS) == []


def test_the_command_keeps_settings_beside_retry_for(start, client):
    settings = {"retry_for": DAY, "max_attempts": 5}
    client.alter_queue("q", max_attempts=5)
    (warning,) = start(**settings)
    assert differing(warning) == {"retry_for"}
    apply(client, **settings)
    assert start(**settings) == []


@pytest.mark.parametrize(
    "settings",
    [
        {**MANY, "options": OPTIONS},
        {"keep_done": timedelta(0), "retry_jitter": [0.8, 1.2], "rate_limit": None},
        {"retry_for": timedelta(seconds=1)},
        {"retry_for": 3650 * DAY},
        {"options": {"retry_for": "1 day"}},
        {"retry_for": DAY, "expires_in": HOUR},
        {"retry_for": DAY, "retry_delay": 23 * HOUR},
    ],
)
def test_a_queue_that_was_created_from_the_declaration_is_equal(start, client, settings):
    client.drop_queue("q")
    declaring(client, **settings).create_queues()
    assert start(**settings) == []


def test_defaults_of_options_are_equal_and_other_settings_are_not_compared(start, client):
    client.alter_queue("q", max_attempts=9)
    defaults = {"group_rate_limit": UNLIMITED, "group_rate_interval": timedelta(seconds=1)}
    assert start(**defaults, options={"group_order": "fifo"}) == []


@pytest.mark.parametrize("retry_for", [HOUR, 2 * DAY])
def test_another_retry_for_differs(start, client, retry_for):
    client.alter_queue("q", retry_for=DAY)
    assert [differing(one) for one in start(retry_for=retry_for)] == [{"retry_for"}]


def test_invalid_declarations_do_not_stop_the_worker(start):
    assert start(options={"color": 1}) == ["queue q: its declaration has the unknown options color"]
    (warning,) = start(options={"max_run_time": "soon"})
    assert warning.startswith("queue q: could not compare the declared settings")


def test_an_invalid_declaration_is_rejected_only_for_a_missing_queue(client, caplog):
    tasks = declaring(client, max_attempts=0)
    tasks.worker().run(until_idle=True)
    assert [differing(one) for one in caplog.messages] == [{"max_attempts"}]
    client.drop_queue("q")
    with pytest.raises(InvalidArgument, match="max_attempts"):
        tasks.worker().run(until_idle=True)


@pytest.mark.parametrize(("more", "warnings"), [((), 0), (("observer",), 1)])
def test_only_an_observer_compares(start, as_role, more, warnings):
    info = as_role("worker", *more).info
    with Client(make_conninfo(info.dsn, password=info.password)) as limited:
        assert len(start(limited, max_attempts=9, retry_for=DAY)) == warnings


def test_an_async_worker_warns(client, database, caplog):
    async def run():
        async with AsyncClient(database) as own:
            await declaring(own, max_attempts=9).async_worker().run(until_idle=True)

    asyncio.run(run())
    assert caplog.messages == [
        "queue q: differs from its declaration in max_attempts. To apply the declaration, run:"
        " pgq migrate MODULE:TASKS"
    ]


@pytest.mark.parametrize(
    "session", [{"client_encoding": "LATIN1"}, {"options": "-cIntervalStyle=iso_8601"}]
)
def test_the_settings_of_the_session_do_not_matter(start, database, session):
    with Client(make_conninfo(database, **session)) as other:
        (warning,) = start(other, keep_dead=timedelta.max, policy="singleton", dead_group="block")
    assert differing(warning) == {"policy", "dead_group"}


@pytest.mark.parametrize("second", ["2 hours", "soon"])
def test_each_queue_is_compared_with_its_own_declaration(client, caplog, second):
    tasks = declaring(client)
    for queue, limit in {"a": "1 hour", "b": second, "c": "3 hours"}.items():
        client.create_queue(queue, max_run_time=HOUR)
        tasks.queue(queue, options={"max_run_time": limit})
    tasks.worker(queues=["q"]).run(until_idle=True)
    of_b, of_c = caplog.messages
    assert of_b.startswith("queue b: could not" if second == "soon" else "queue b: differs")
    assert of_c.startswith("queue c: differs from its declaration in max_run_time.")
