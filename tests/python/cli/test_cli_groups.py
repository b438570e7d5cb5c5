"""`pgq groups`, and the group limits of `pgq create` and `pgq alter`."""

from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import psycopg
import pytest

from pgq_sql import UNLIMITED
from support.commands.cli import assert_usage_error, pgq, pgq_json
from support.postgres.servers import wait_until


def limits(client):
    return [(one.group_limit, one.rate_limit, one.rate_interval) for one in client.group_settings()]


def test_pause_list_and_resume(database, client):
    def run(*arguments):
        return pgq(database, "groups", *arguments).out.removeprefix('group "k" of queue "q" ')

    client.enqueue("q", group_key="k")
    assert "no group is paused" in pgq(database, "groups").err
    assert run("pause", "q", "k", "--duration", "90m") == "paused for 1h30m\n"
    assert client.claim("q", "w") == []
    assert run("pause", "q", "k", "--duration", "1m").startswith("was already paused")
    end = "2200-01-01T00:00:00Z"
    assert run("pause", "-q", "q", "k", "--until", end) == f"paused until {end}\n"
    assert run().split()[-3:] == ["q", "k", end]
    assert run("pause", "q", "k") == "paused until it is resumed\n"
    (found,) = pgq_json(database, "groups", "list", "q")
    assert (found["group_key"], found["paused"], found["paused_until"]) == ("k", True, None)
    assert run("resume", "q", "k") == "resumed\n"
    assert run("resume", "q", "k") == "was not paused\n"
    assert len(client.claim("q", "w")) == 1


def test_limits_that_are_not_mentioned_are_kept(database, client):
    change = (database, "groups", "set-limits", "q", "k")
    pgq(*change, "--rate-limit", "5", "--rate-interval", "1m")
    printed = pgq(*change, "--group-limit", "unlimited").out
    assert printed.endswith("now has group limit unlimited, rate limit 5, rate interval 1m\n")
    assert pgq(database, "groups").out.split()[-3:] == ["unlimited", "5", "1m"]
    assert pgq_json(database, "groups")[0]["group_limit"] == UNLIMITED
    assert "rate_limit is out of range" in pgq(*change, "--rate-limit", "0", fails=True).err
    assert pgq_json(*change, "--rate-limit", "5")["changed"] is False
    pgq(*change, "--reset", "rate-limit")
    assert limits(client) == [(UNLIMITED, None, timedelta(minutes=1))]
    assert pgq_json(database, "groups", "remove-limits", "q", "k")["changed"] is True
    assert limits(client) == []


def test_a_concurrent_change_of_another_limit_is_kept(database, client, conn):
    waiting = "select 1 from pg_locks where relation = 'pgq_sql.queue'::regclass and not granted"
    with ThreadPoolExecutor(1) as pool:
        with psycopg.connect(database) as other:
            client.set_group_limits("q", "k", rate_limit=5, conn=other)
            run = pool.submit(pgq, database, "groups", "set-limits", "q", "k", "--group-limit", "2")
            wait_until(lambda: conn.execute(waiting).fetchall())
        run.result()
    assert limits(client) == [(2, 5, None)]


def test_a_key_stays_text(database, client):
    key = "-a/\x1b[31m\n'%s".ljust(1000, "x")
    for action in (["pause"], ["set-limits", "--rate-limit", "1"]):
        assert "\\u001b[31m\\n" in pgq(database, "groups", *action, "q", "--", key).out
        for wrong, error in {key + "x": "1000 bytes", "": "1000 bytes", "\udcff": "UTF-8"}.items():
            assert error in pgq(database, "groups", *action, "q", "--", wrong, fails=True).err
    assert "\x1b" not in pgq(database, "groups").out
    assert [one["group_key"] for one in pgq_json(database, "groups")] == [key]


@pytest.mark.parametrize("command", ["list qq", "pause qq k", "set-limits qq k --rate-limit 1"])
def test_a_missing_queue_is_an_error(database, client, command):
    assert "qq" in pgq(database, "groups", *command.split(), fails=True).err


@pytest.mark.parametrize(
    "command",
    [
        "pause q k --duration 0",
        "pause q k --until 2001-01-01T00:00:00Z",
        "pause q k --until 2200-01-01T00:00:00Z --duration 1s",
        "set-limits q k",
        "set-limits q k --group-limit many",
        "set-limits q k --reset paused",
        "set-limits q k --rate-limit 1 --reset rate-limit",
    ],
)
def test_usage_errors(command):
    assert_usage_error(f"groups {command}")


def test_group_limits_of_a_queue(database):
    def settings():
        (queue,) = pgq_json(database, "queues")
        return [queue.get(f"group_{name}") for name in ("limit", "rate_limit", "rate_interval")]

    rate = ("--group-rate-limit", "7", "--group-rate-interval", "1m500ms")
    pgq(database, "create", "new", "--group-limit", "unlimited", *rate)
    assert settings() == [UNLIMITED, 7, 60.5]
    assert pgq(database, "queues").out.split()[-3:] == ["unlimited", "1m500ms", "7"]
    reset = ("--reset", "group-rate-interval", "--reset", "group-limit")
    pgq(database, "alter", "new", "--group-rate-limit", "unlimited", *reset)
    assert settings() == [1, None, None]
