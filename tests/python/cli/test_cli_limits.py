"""`pgq limits`, and the named limits of `pgq create`, `pgq alter` and `pgq queues`."""

from datetime import timedelta

import pytest
from psycopg.conninfo import conninfo_to_dict

from support.commands.cli import assert_usage_error, pgq, pgq_json

HOUR = timedelta(hours=1)


@pytest.fixture
def run(database):
    return lambda command, **options: pgq(database, *command.split(), **options)


@pytest.fixture
def limited(client):
    """The queue "q" uses the limits "a" and "b"."""
    for name in "ab":
        client.set_limit(name, 10, HOUR)
    client.alter_queue("q", limits=["a", "b"])


def test_set_use_list_and_drop(database, client, run):
    assert "no named limits yet" in run("limits").err
    assert run("limits set llm/t 100 --per 1h").out == 'limit "llm/t" now allows 100 per 1h\n'
    assert "already allows" in run("limits set llm/t 100 --per 60m").out
    run("create embed --limits llm/t")
    for _ in range(2):
        run('enqueue embed --headers {"cost":{"llm/t":60}}')
    assert len(client.claim("embed", "w", 2)) == 1
    assert run("limits").out.splitlines()[1].split() == [
        "llm/t",
        "60",
        "100",
        "1h",
        "embed",
        "embed",
    ]
    assert pgq_json(database, "limits", "list") == [
        {"name": "llm/t", "amount": 100, "per": 3600, "used": 60}
        | {"paused": False, "paused_until": None, "queues": ["embed"], "waiting": ["embed"]}
    ]
    assert "named limit: " in run("job 2").out
    assert "embed" in run("limits drop llm/t", fails=True).err
    run("alter embed --reset limits")
    assert run("limits drop llm/t").out == 'limit "llm/t" dropped\n'
    assert client.limits() == []


@pytest.mark.usefixtures("limited")
def test_pause_and_resume(client, run):
    client.enqueue("q")
    assert run("limits pause a b --duration 90m").out == 'limits "a", "b" paused for 1h30m\n'
    # In SQL, a duration of zero resumes.
    for short in ("0", "0.0001ms", "0.001ms", "1m"):
        done = run(f"limits pause a b --duration {short}", fails=None)
        assert done.code == 2 or "already paused" in done.out, short
    assert [one.paused for one in client.limits()] == [True, True]
    assert run("limits pause a").out == 'limit "a" paused until resumed\n'
    assert "no end" in run("limits").out
    assert run("limits resume a").out == 'limit "a" resumed\n'
    assert run("limits resume a").out == 'limit "a" not paused\n'
    assert client.claim("q", "w") == []
    run("limits resume a b")
    assert len(client.claim("q", "w")) == 1


@pytest.mark.usefixtures("limited")
def test_the_limits_of_a_queue(database, run):
    def limits():
        return {one["queue"]: one.get("limits") for one in pgq_json(database, "queues")}

    run("create plain")
    run("alter q --max-running 3")
    assert limits() == {"plain": None, "q": ["a", "b"]}
    assert " a, b " in run("queues").out
    run("alter q --limits b")
    run("alter plain --limits b --limits a")
    assert limits() == {"plain": ["a", "b"], "q": ["b"]}


@pytest.mark.usefixtures("limited")
@pytest.mark.parametrize(
    "command", ["limits pause a", "limits resume", "limits drop", "alter q --limits"]
)
def test_an_unknown_limit_changes_nothing(client, run, command):
    before = client.limits()
    error = run(f"{command} typo\x1b[31m", fails=True).err
    assert "typo" in error
    assert "\x1b" not in error
    assert "secret" not in run(f"{command} postgresql://ada:secret@db/app", fails=True).err
    assert client.limits() == before


@pytest.mark.usefixtures("limited")
@pytest.mark.parametrize("capability", ["worker", "control"])
def test_who_can_pause(client, role, capability):
    dsn = role()
    client.grant_access(conninfo_to_dict(dsn)["user"], capability)
    for action in ("pause", "resume"):
        assert pgq_json(dsn, "limits", action, "a") == {"names": ["a"], "changed": True}
    assert "'admin'" in pgq(dsn, "limits", "set", "a", "1", "--per", "1s", fails=True).err


@pytest.mark.parametrize(
    "command",
    [
        *("pause", "pause a --duration 0", "pause a --duration forever", "set a 5"),
        *("set a 0 --per 1s", "set a many --per 1s", "set a 5 --per 0", "set a 5 --per 60"),
    ],
)
def test_usage_errors(command):
    assert_usage_error(f"limits {command}")
