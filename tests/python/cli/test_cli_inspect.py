"""The read-only commands, and the output and exit behaviour that all commands share."""

import json
import os
import signal
import subprocess
import sys
from datetime import datetime, timedelta
from importlib import metadata

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import Client
from pgq_sql.cli._commands import stats
from pgq_sql.cli._output import values
from support.commands.cli import UNREACHABLE, pgq, pgq_json
from support.commands.terminal import on_a_terminal, read_until
from support.install import install_methods
from support.install.install_methods import NEWEST
from support.postgres.servers import wait_until
from support.worker.workers import WAIT_TIMEOUT

ESCAPE = "\x1b[31m"


@pytest.fixture
def client(database):
    with Client(database) as client:
        client.create_queue("mails", max_attempts=2, keep_done=timedelta(days=7))
        client.create_queue("idle")
        yield client


def table(dsn, *arguments):
    """Run a command and split its table into cells."""
    text = pgq(dsn, *arguments).out
    assert "\x1b" not in text
    assert all(line == line.rstrip() for line in text.splitlines())
    return [[part.strip() for part in line.split("  ") if part] for line in text.splitlines()]


def dead_job(client, payload, error):
    """Create a dead job and return its id."""
    enqueued = client.enqueue("mails", payload, priority=9)
    (job,) = client.claim("mails", "me")
    assert job.job_id == enqueued.job_id
    client.dead_letter(job.job_id, job.token, error)
    return enqueued.job_id


def test_version():
    result = pgq(None, "--version").out
    assert result == f"pgq_sql {metadata.version('pgq_sql')}, schema release {NEWEST}\n"


def test_queues(database, client, conn):
    client.pause_queue("idle")
    idle, mails = pgq_json(database, "queues")
    assert (idle["queue"], idle["paused"]) == ("idle", True)
    assert (mails["max_attempts"], mails["keep_done"]) == (2, 604800)
    assert (mails["visibility_timeout"], mails["expires_in"]) == (30, None)
    assert mails["retry_jitter"] == [0.8, 1.2]
    assert datetime.fromisoformat(mails["created_at"]).utcoffset() == timedelta(0)
    columns = conn.execute(
        "select attname::text from pg_attribute"
        " where attrelid = 'pgq_sql.queues'::regclass and attnum > 0"
    )
    assert set(mails) - {"retry_window", "max_crashes"} == {name for (name,) in columns.fetchall()}
    header, item, other = table(database, "queues")
    assert header[:3] == ["queue", "paused", "max attempts"]
    assert item[:2] == ["idle", "yes"]
    assert other[:3] + other[4:5] == ["mails", "no", "2", "30s"]
    assert "7d" in other


def test_queues_shows_options(database, client, conn):
    pgq(database, "alter", "mails", "--group-order", "round_robin", "--max-run-time", "10m")
    idle, mails = pgq_json(database, "queues")
    assert (mails["group_order"], mails["max_run_time"]) == ("round_robin", 600)
    assert "group_order" not in idle
    header, _, row = table(database, "queues")
    assert (header[-2:], row[-2:]) == (["group order", "max run time"], ["round_robin", "10m"])
    stored = conn.execute("select value from pgq_sql.queue_options where name = 'max_run_time'")
    assert stored.fetchall() == [("600 seconds",)]


def test_infinite_retention(database, client):
    client.alter_queue("idle", keep_dead=timedelta.max)
    assert pgq_json(database, "queues")[0]["keep_dead"] == "infinity"
    assert "forever" in table(database, "queues")[1]


def test_stats(database, client):
    client.enqueue_many("mails", [1, 2, 3], delays=[None, None, timedelta(hours=1)])
    client.claim("mails", "me")
    dead_job(client, {}, "no such host")
    idle, mails = pgq_json(database, "stats")
    assert idle["queue"] == "idle"
    columns = ("ready", "scheduled", "running", "dead", "dead_last_minute", "exact")
    assert [mails[name] for name in columns] == [1, 1, 1, 1, 1, True]
    assert 0 < mails["oldest_ready"] < WAIT_TIMEOUT
    assert pgq_json(database, "stats", "mails", "idle")[1] == idle
    assert table(database, "stats", "mails")[1][:5] == ["mails", "1", "1", "0", "0"]
    missing = pgq(database, "stats", "mails", "nope", fails=True)
    assert (missing.code, missing.out) == (1, "")
    assert missing.err == 'pgq: no such queue: queue "nope". Create it with: pgq create nope\n'
    client.alter_queue("idle", keep_done=timedelta(0))
    header, _, _ = table(database, "stats")
    assert table(database, "stats", "idle")[1][header.index("done /min") - 1] == "-"


def test_jobs(database, client):
    client.enqueue_many("mails", [{"to": "ada"}, {"to": "bob", "n": [1, 2]}, {"to": "eve"}])
    client.enqueue("idle", None, delay=timedelta(days=1))
    client.claim("mails", "w1")

    def ids(*arguments):
        return [job["job_id"] for job in pgq_json(database, "jobs", *arguments)]

    assert ids() == [1, 2, 3, 4]
    assert ids("--queue", "mails") == ids("mails") == [1, 2, 3]
    assert ids("--state", "scheduled") == [4]
    assert ids("--worker", "w1") == [1]
    assert ids("--payload-has", '{"n": [2]}') == [2]
    assert ids("--after", "1", "-n", "2") == [2, 3]
    assert ids("-n", "0") == []
    header, first, *_ = table(database, "jobs", "-q", "mails")
    assert header[:6] == ["id", "queue", "state", "priority", "attempt", "run at"]
    assert first[:5] == ["1", "mails", "running", "0", "1/2"]
    assert first[6:] == ["w1", '{"to": "ada"}']
    page = pgq(database, "jobs", "-n", "2")
    assert page.err.endswith("For the next page, use --after 2\n")
    assert pgq(database, "jobs", "-n", "9").err == ""


def test_job(database, client):
    job = dead_job(client, {"to": "ada"}, "no such host\nsecond line")
    result = pgq_json(database, "job", str(job))
    state = client.get_job(job)
    assert state is not None
    assert [entry["error"] for entry in result.pop("errors")] == [state.last_error]
    assert result.pop("wait_reasons") == result.pop("external_ids") == []
    assert result.pop("keep_dead") is None
    assert result.pop("started_at") == values.to_json(client.get_started_at(job)) is not None
    assert (result.pop("options"), result.pop("follow_up")) == ({}, None)
    assert result.pop("steps") == result.pop("waits") == result.pop("step_failures") == []
    assert result.pop("retry_state") is None
    assert result == values.to_json(state)
    assert result["last_error"] == "no such host\nsecond line"
    assert result["ended_at"].endswith("Z")
    assert result["visibility_timeout"] == 30
    output = dict(line for line in table(database, "job", str(job)) if len(line) == 2)
    assert output["state"] == "dead"
    assert output["last_error"] == "no such host"
    assert output["retry_delay"] == "500ms"
    missing = pgq(database, "job", "77", fails=True)
    assert (missing.code, missing.out) == (1, "")
    assert missing.err.startswith("pgq: job 77 does not exist. Completed jobs are kept")
    assert "pgq alter NAME --keep-done 7d" in missing.err


def test_dead(database, client):
    client.enqueue("mails")
    first = dead_job(client, {"to": "ada"}, "no such host\nsecond line")
    second = dead_job(client, {"to": "bob"}, "full")
    for which in (("mails",), ("--queue", "mails")):
        assert [job["job_id"] for job in pgq_json(database, "dead", *which)] == [first, second]
    assert [job["job_id"] for job in pgq_json(database, "dead", "--after", str(first))] == [second]
    assert [
        job["job_id"] for job in pgq_json(database, "dead", "--payload-has", '{"to":"ada"}')
    ] == [first]
    assert pgq_json(database, "dead", "idle") == []
    assert pgq_json(database, "dead", "-n", "1")[0]["reason"] == "failed"
    row = table(database, "dead", "mails")[1]
    assert row[3:] == ["1/2", "failed", "no such host", '{"to": "ada"}']


READ_ONLY_COMMANDS = (
    *("queues", "stats", "jobs", "dead", "doctor", "limits"),
    *("job 1", "stats mails", "dead mails", "top", "top --once"),
)


def test_observer_can_run_read_only_commands(database, client, role, connect):
    client.enqueue("mails")
    dsn = role()
    name = str(conninfo_to_dict(dsn)["user"])
    rejected = pgq(dsn, "stats", fails=True)
    assert rejected.code == 1
    assert rejected.err.startswith("pgq: permission denied")
    assert rejected.err.endswith(
        f"Ask the schema's owner to run: select \"pgq_sql\".grant_access('{name}', 'observer')\n"
    )
    assert rejected.err.count("\n") == 1
    for command, capability in (
        ("pause mails", "control"),
        ("cancel 1", "control"),
        ("promote 1", "control"),
        ("cancel --queue mails --yes", "admin"),
        ("enqueue mails", "producer"),
    ):
        result = pgq(dsn, *command.split(), fails=True).err
        assert result.endswith(f"grant_access('{name}', '{capability}')\n")
    client.grant_access(name, "observer")
    for command in READ_ONLY_COMMANDS:
        pgq(dsn, *command.split())
        pgq_json(dsn, *command.split())


@pytest.mark.parametrize(
    "arguments",
    [
        ("jobs", "--state", "asleep"),
        ("jobs", "--payload-has", "{"),
        ("jobs", "--payload-has", "null"),
        ("jobs", "--payload-has", "NaN"),
        ("jobs", "--after", "-1"),
        ("jobs", "-n", "-1"),
        ("job",),
        ("job", "x"),
        ("jobs", "mails", "--queue", "mails"),
        ("dead", "mails", "-q", "mails"),
        ("top", "--twice"),
    ],
)
def test_usage_error(arguments, database):
    result = pgq(database, *arguments, fails=True)
    assert (result.code, result.out) == (2, "")
    assert result.err.startswith("pgq: ")
    assert result.err.endswith(f"See pgq {arguments[0]} --help.\n")
    assert result.err.count("\n") == 1


def test_connection_and_schema_options(database, client, empty_database):
    parts = conninfo_to_dict(database)
    libpq = {f"PG{name.upper()}": str(parts[name]) for name in ("host", "port", "user", "password")}
    libpq["PGDATABASE"] = str(parts["dbname"])
    expected = pgq(database, "queues").out
    assert expected.count("\n") == 3
    assert pgq(None, "queues", env=libpq).out == expected
    assert pgq("", "queues", env=libpq).out == expected
    assert pgq(UNREACHABLE, "queues", "--dsn", database).out == expected
    missing = pgq(database, "queues", "--schema", "other", fails=True)
    assert missing.code == 1
    assert "pgq migrate" in missing.err
    assert missing.err.count("\n") == 1
    pgq(empty_database, "migrate", "--schema", "other")
    assert pgq(empty_database, "queues", "--schema", "other").err.startswith("no queues yet")


def test_unreachable_database():
    for dsn, command in (
        ("nonsense", "queues"),
        (UNREACHABLE, "queues"),
        (UNREACHABLE, "top"),
        (UNREACHABLE, "enqueue mails"),
        (UNREACHABLE, "pause mails"),
    ):
        result = pgq(dsn, *command.split(), fails=True)
        assert (result.code, result.out) == (3, "")
        assert result.err.startswith("pgq: ")
        assert result.err.endswith(" Check PGQ_DSN.\n")
        assert result.err.count("\n") == 1
    result = pgq("nonsense", "queues", "--dsn", UNREACHABLE, fails=True)
    assert result.err.endswith(" Check --dsn.\n")
    result = pgq(None, "queues", env={"PGHOST": "/nowhere"}, fails=True)
    assert result.err.endswith("PGPASSWORD, PGDATABASE).\n")


def test_control_characters_are_removed(database, client):
    dead_job(client, {"a": "\x7f\x9b31m \u202e"}, f"{ESCAPE}red")
    for command in ("jobs", "dead", "job 1"):
        result = pgq(database, *command.split()).out
        assert "red" in result
        assert not set(result) & set("\x1b\x7f\x9b\u202e")


def test_stdout_that_is_not_utf8(database, client):
    client.enqueue("mails", "\N{SNOWMAN}")
    narrow = {"PYTHONIOENCODING": "latin-1", "PYTHONUTF8": "0"}
    assert "\\u2603" in install_methods.pgq(database, "jobs", env=narrow).out
    result = install_methods.pgq(database, "jobs", "--json", env=narrow).out
    assert json.loads(result)[0]["payload"] == "\N{SNOWMAN}"


def test_top_once(database, client):
    client.enqueue_many("mails", [1, 2])
    client.enqueue("idle")
    frame = table(database, "top", "--once")
    assert [line[:2] for line in frame[1:]] == [["idle", "1"], ["mails", "2"], ["all", "3"]]
    # Without a terminal, --once is implied.
    assert table(database, "top")[0] == frame[0]
    assert [item["ready"] for item in pgq_json(database, "top")] == [1, 2]


def test_top_refreshes_until_interrupted(database, client):
    with on_a_terminal(database, "top") as (process, terminal):
        read_until(terminal, b"mails")
        client.enqueue_many("mails", [0] * 4321)
        read_until(terminal, b"4321")
        process.send_signal(signal.SIGINT)
        # This sequence leaves the alternate screen.
        assert b"Traceback" not in read_until(terminal, b"\x1b[?1049l")
        assert process.wait(WAIT_TIMEOUT) == 0


def test_top_survives_a_connection_failure(monkeypatch):
    before = [stats.Stats("q", False, 1, 0, 0, 0, 0, 0, None, None, 0, True, None, 0, 0, 0)]

    def fail(error):
        def raise_it(*_, **__):
            raise error

        monkeypatch.setattr(stats, "Figures", raise_it)

    fail(psycopg.OperationalError("connection refused"))
    client = None
    found, warning = stats._refresh(client, before)
    assert found == before
    assert "connection refused" in warning
    fail(psycopg.errors.InsufficientPrivilege("no"))
    with pytest.raises(psycopg.errors.InsufficientPrivilege):
        stats._refresh(client, before)


def test_totals_row():
    item = stats.Stats(
        "a", True, 1, 2, 3, 4, 5, 6, timedelta(seconds=9.9), None, 7, True, None, 1, 0, 2
    )
    two = stats.Stats("b", False, 10, 20, 30, 40, 50, 60, None, 70, 80, False, None, 9, 8, 7)
    assert stats._rows_with_total([item, two]) == [
        ["a", 1, 2, 3, 4, 5, 6, timedelta(seconds=9), "-", 7, 1, 0, 2, "paused"],
        ["b", 10, 20, 30, 40, 50, 60, None, 70, 80, 9, 8, 7, "estimate"],
        ["all", 11, 22, 33, 44, 55, 66, timedelta(seconds=9), 70, 87, 10, 8, 9, "estimate"],
    ]


def test_reader_closes_the_pipe_early(database, client):
    client.enqueue_many("mails", ["x" * 1000] * 500)
    for arguments, first in (("--json", "["), ("", "id")):
        command = f"'{sys.executable}' -m pgq_sql jobs {arguments} -n 500 | head -n 1"
        done = subprocess.run(
            ["sh", "-c", command],
            env={**os.environ, "PGQ_DSN": database},
            capture_output=True,
            text=True,
            check=False,
        )
        assert (done.stdout.split()[0], done.stdout.count("\n"), done.stderr) == (first, 1, "")


def test_stdout_is_closed_from_the_start():
    """Short output stays in the buffer, so the write fails only at exit."""
    reads, writes = os.pipe()
    os.close(reads)
    command = [sys.executable, "-m", "pgq_sql", "version"]
    done = subprocess.run(command, stdout=writes, stderr=subprocess.PIPE, check=False)
    os.close(writes)
    assert (done.returncode, done.stderr) == (1, b"")


def test_interrupted(database, client, conn, connect):
    first = connect()
    first.execute("begin; select pgq_sql.pause_queue('mails')")

    def is_blocked():
        query = "select from pg_stat_activity where %s = any (pg_blocking_pids(pid))"
        return bool(conn.execute(query, [first.info.backend_pid]).fetchall())

    with on_a_terminal(database, "pause", "mails") as (process, _):
        wait_until(is_blocked, WAIT_TIMEOUT)
        process.send_signal(signal.SIGINT)
        assert process.wait(WAIT_TIMEOUT) == 130


def test_sessions_are_closed(database, server):
    pgq(database, "stats")
    name = str(conninfo_to_dict(database)["dbname"])
    wait_until(lambda: not server.sessions(name))
