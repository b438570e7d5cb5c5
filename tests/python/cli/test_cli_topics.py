"""The commands of `pgq` for topics."""

from __future__ import annotations

import inspect
import json
from collections.abc import Iterator
from datetime import timedelta

import pytest

from pgq_sql import Client
from pgq_sql.cli import _topics
from support.install_methods import pgq


@pytest.fixture
def client(database: str) -> Iterator[Client]:
    with Client(database) as client:
        client.create_queue("mails")
        client.create_queue("audit")
        yield client


def test_a_course_of_them(database: str, client: Client) -> None:
    def say(*arguments: str) -> str:
        return pgq(database, *arguments).out

    assert say("subscriptions") == ""
    assert say("publish", "orders.paid") == "0 queues reached\n"
    assert say("subscribe", "orders.*", "mails") == 'queue "mails" listens to orders.*\n'
    assert say("subscribe", "orders.*", "mails") == 'queue "mails" listened already to orders.*\n'
    told = json.loads(say("subscribe", "#", "audit", "--json"))
    assert told == {"pattern": "#", "queue": "audit", "changed": True}
    assert [line.split() for line in say("subscriptions").splitlines()] == [
        ["pattern", "queue"],
        ["#", "audit"],
        ["orders.*", "mails"],
    ]
    told = json.loads(say("subscriptions", "--topic", "users.new", "--json"))
    assert told == [{"pattern": "#", "queue": "audit"}]
    assert say("publish", "orders.paid", '{"order": 7}') == "2 queues reached\n"
    assert say("unsubscribe", "#", "audit") == 'queue "audit" listens no more to #\n'
    assert say("unsubscribe", "#", "audit") == 'queue "audit" did not listen to #\n'
    assert json.loads(say("publish", "orders.new", "--json")) == {
        "topic": "orders.new",
        "queues": 1,
    }
    jobs = client.list_jobs(queue="mails")
    assert [job.payload for job in jobs] == [{"order": 7}, {}]


def test_every_option_of_publish_is_stored(database: str, client: Client) -> None:
    client.subscribe("#", "mails")
    pgq(
        *(database, "publish", "a.b", "[1]", "--priority", "-3", "--delay", "1h"),
        *("--headers", '{"a": 1}', "--dedup-key", "k", "--dedup-mode", "replace"),
        *("--expires-in", "2d", "--group-key", "g"),
    )
    (job,) = client.list_jobs()
    assert (job.payload, job.priority, job.dedup_key) == ([1], -3, "k")
    assert (job.headers, job.group_key) == ({"a": 1, "topic": "a.b"}, "g")
    assert job.run_at - job.enqueued_at == timedelta(hours=1)
    assert job.expires_at == job.run_at + timedelta(days=2)


def test_a_window(database: str, client: Client) -> None:
    client.subscribe("#", "mails")
    for payload in ("1", "2"):
        pgq(
            *(database, "publish", "a", payload, "--dedup-key", "k", "--dedup-mode", "debounce"),
            *("--dedup-for", "1h", "--dedup-max-wait", "1m"),
        )
    (job,) = client.list_jobs()
    assert job.payload == 2
    assert job.run_at - job.enqueued_at == timedelta(minutes=1)


def test_strict(database: str, client: Client) -> None:
    client.subscribe("a", "mails")
    told = pgq(database, "publish", "b", "--strict", fails=True)
    assert told.code == 1
    assert told.err.startswith('pgq: no queue has subscribed to the topic: topic "b".')


@pytest.mark.parametrize("name", ["publish", "subscribe", "unsubscribe"])
def test_an_option_for_each_argument(name: str) -> None:
    ours = set(inspect.signature(getattr(_topics, name)).parameters)
    theirs = set(inspect.signature(getattr(Client, name)).parameters)
    assert theirs - ours <= {"self", "options", "conn"}
    assert ours - theirs == {"dsn", "schema", "as_json"}
