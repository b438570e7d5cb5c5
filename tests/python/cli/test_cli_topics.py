"""The commands of `pgq` for topics."""

import inspect
import json
from datetime import timedelta

import pytest

from pgq_sql import Client
from pgq_sql.cli._commands import topics
from support.commands.cli import pgq


def test_subscribe_publish_unsubscribe(database, client):
    client.create_queue("audit")

    def run(*arguments):
        return pgq(database, *arguments).out

    assert run("subscriptions") == ""
    assert run("publish", "orders.paid") == "published to 0 queues\n"
    assert run("subscribe", "orders.*", "q") == 'queue "q" subscribed to orders.*\n'
    assert run("subscribe", "orders.*", "q") == 'queue "q" was already subscribed to orders.*\n'
    result = json.loads(run("subscribe", "#", "audit", "--json"))
    assert result == {"pattern": "#", "queue": "audit", "changed": True}
    assert [line.split() for line in run("subscriptions").splitlines()] == [
        ["pattern", "queue"],
        ["#", "audit"],
        ["orders.*", "q"],
    ]
    result = json.loads(run("subscriptions", "--topic", "users.new", "--json"))
    assert result == [{"pattern": "#", "queue": "audit"}]
    assert run("publish", "orders.paid", '{"order": 7}') == "published to 2 queues\n"
    assert run("unsubscribe", "#", "audit") == 'queue "audit" unsubscribed from #\n'
    assert run("unsubscribe", "#", "audit") == 'queue "audit" was not subscribed to #\n'
    assert json.loads(run("publish", "orders.new", "--json")) == {
        "topic": "orders.new",
        "queues": 1,
    }
    jobs = client.list_jobs(queue="q")
    assert [job.payload for job in jobs] == [{"order": 7}, {}]


def test_every_option_of_publish_is_stored(database, client):
    client.subscribe("#", "q")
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


def test_debounce(database, client):
    client.subscribe("#", "q")
    for payload in ("1", "2"):
        pgq(
            *(database, "publish", "a", payload, "--dedup-key", "k", "--dedup-mode", "debounce"),
            *("--dedup-for", "1h", "--dedup-max-wait", "1m"),
        )
    (job,) = client.list_jobs()
    assert job.payload == 2
    assert job.run_at - job.enqueued_at == timedelta(minutes=1)


def test_strict(database, client):
    client.subscribe("a", "q")
    result = pgq(database, "publish", "b", "--strict", fails=True)
    assert result.code == 1
    assert result.err.startswith('pgq: no queue has subscribed to the topic: topic "b".')


@pytest.mark.parametrize("name", ["publish", "subscribe", "unsubscribe"])
def test_an_option_for_each_argument(name):
    options = set(inspect.signature(getattr(topics, name)).parameters)
    parameters = set(inspect.signature(getattr(Client, name)).parameters)
    assert parameters - options <= {"self", "options", "conn"}
    assert options - parameters - {"queue_option"} == {"context", "dsn", "schema", "as_json"}
