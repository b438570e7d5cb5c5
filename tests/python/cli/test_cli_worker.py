"""`pgq worker`."""

import json
import os
import re
import signal
import socket
import subprocess
import sys
from dataclasses import asdict, replace

import pytest

from pgq_sql import Client, Report, Worker
from pgq_sql.cli._commands import worker as _worker
from support.commands import cli, forked
from support.install.install_methods import pgq
from support.postgres.servers import wait_until
from support.worker.probes import probe
from support.worker.workers import SECOND, WAIT_TIMEOUT

HANDLERS = """\
import asyncio, functools, time
from pathlib import Path

import pgq_sql

def mails(job):
    if job.payload == "fail":
        raise ValueError("no such host")
    if job.payload == "wait":
        Path(f"begun-{job.job_id}").touch()
        while not Path("go").exists() and not job.lost.is_set():
            time.sleep(0.01)

async def later(job):
    Path(f"begun-{job.job_id}").touch()
    while job.payload == "wait" and not Path("go").exists():
        await asyncio.sleep(0.01)

class Later:
    async def __call__(self, job):
        await later(job)

class App:
    handlers = {"mails": mails}

HANDLERS = {"mails": mails}
ASYNC = {"mails": later}
PARTIAL = {"mails": functools.partial(later)}
OBJECT = {"mails": Later()}
CONSUMER = {"mails": pgq_sql.Consumer(mails, limit=1)}
BATCH = {"mails": pgq_sql.BatchConsumer(lambda batch: None)}
ASYNC_CONSUMER = {"mails": pgq_sql.Consumer(later)}
NO_CONSUMER = {"mails": pgq_sql.Consumer(1)}
MIXED = {"mails": mails, "later": later}
NO_FUNCTION = {"mails": 1}
NO_QUEUE = {1: mails}
NOTHING = {}
NUMBER = 3

async def blocking(job):
    mails(job)

BLOCKING = {"mails": blocking}
client = pgq_sql.Client("host=/nowhere")
worker = pgq_sql.Worker(client, HANDLERS)
isolated = pgq_sql.Worker(client, HANDLERS, processes=2)
"""

APPLICATION = """\
import functools, json
from decimal import Decimal
from psycopg_pool import AsyncConnectionPool, ConnectionPool
from pgq_sql import AsyncClient, AsyncWorker, Client, Worker

def handle(job):
    with job.transaction() as conn:
        client.enqueue("out", [job.payload], conn=conn)

async def async_handle(job):
    async with job.transaction() as conn:
        await async_client.enqueue("out", [job.payload], conn=conn)

codec = {
    "loads": functools.partial(json.loads, parse_float=Decimal),
    "dumps": functools.partial(json.dumps, default=repr),
}
client = Client(ConnectionPool(DSN, min_size=1, open=False), **codec)
async_client = AsyncClient(AsyncConnectionPool(DSN, min_size=1, open=False), **codec)
HANDLERS, ASYNC = {"mails": handle}, {"mails": async_handle}
worker, async_worker = Worker(client, HANDLERS), AsyncWorker(async_client, ASYNC)
"""


@pytest.fixture
def client(database):
    with Client(database) as client:
        client.create_queue("mails", max_attempts=1)
        yield client


@pytest.fixture
def folder(tmp_path):
    """A folder with a module of handlers."""
    (tmp_path / "jobs.py").write_text(HANDLERS)
    return tmp_path


@pytest.fixture
def rejected(folder, monkeypatch):
    """A function that runs, in this process, a command that fails before it starts a worker."""
    monkeypatch.chdir(folder)
    monkeypatch.setattr(sys, "path", sys.path.copy())
    yield lambda *arguments: cli.pgq(cli.UNREACHABLE, "worker", *arguments, fails=True)
    sys.modules.pop("jobs", None)


def worker(dsn, folder, *arguments, fails=False):
    return pgq(dsn, "worker", *arguments, cwd=folder, fails=fails)


def started(dsn, folder, *arguments):
    """Fork a worker that the test can send signals to. Its output goes to files in `folder`."""
    env = {**os.environ, "PGQ_DSN": dsn}
    return forked.start_module("pgq_sql", ["worker", *arguments], folder, cwd=folder, env=env)


def wait_for_exit(process, folder):
    """Wait until the worker has exited cleanly, and return its standard output."""
    process.join(WAIT_TIMEOUT)
    log = (folder / "stderr").read_text()
    assert process.exitcode == 0, log
    assert "Traceback" not in log
    return (folder / "stdout").read_text()


def wait_for_log(folder, text):
    wait_until(lambda: text in (folder / "stderr").read_text(), WAIT_TIMEOUT, message=text)


def wait_for_handlers(folder, count=1):
    """Wait until `count` handlers have started."""
    wait_until(lambda: len(list(folder.glob("begun-*"))) == count, WAIT_TIMEOUT, message="a run")


def test_until_idle(database, client, folder):
    client.enqueue_many("mails", ["ok", "fail", "ok"])
    result = worker(database, folder, "jobs:HANDLERS", "--until-idle")
    # On a busy machine, the worker may release a job that starts late and claim it again.
    released = int(re.search(r"released (\d+)", result.out)[1])
    report = Report(claimed=3 + released, acked=2, dead=1, released=released)
    assert result.out == ", ".join(f"{name} {n}" for name, n in asdict(report).items()) + "\n"
    assert re.search(r"ERROR pgq_sql.worker: job \d+ .*dead-lettered: ValueError", result.err)
    (dead,) = client.list_jobs(state="dead")
    assert (dead.last_error or "").startswith("ValueError: no such host")


def test_options_and_json_report(database, client, folder):
    client.enqueue("mails", "fail")
    result = worker(
        *(database, folder, "jobs:App.handlers", "--until-idle", "--json", "--worker", "me"),
        *("--log-level", "error", "--concurrency", "2", "--prefetch", "0"),
        *("--poll-interval", "100ms", "--drain-timeout", "1s", "--no-listen"),
        *("--listener-dsn", database),
    )
    assert json.loads(result.out) == asdict(Report(claimed=1, dead=1))
    assert client.list_jobs()[0].worker == "me"
    quiet = worker(database, folder, "jobs:HANDLERS", "--until-idle", "--log-level", "error")
    assert quiet.err == ""


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_signal_lets_running_handlers_finish(number, database, client, folder):
    client.enqueue("mails", "wait")
    # With one thread and no prefetch, the second job is not claimed while the first runs.
    with started(database, folder, "jobs:HANDLERS", "-c", "1", "--prefetch", "0") as process:
        wait_for_handlers(folder)
        client.enqueue("mails")
        os.kill(process.pid, number)
        (folder / "go").touch()
        out = wait_for_exit(process, folder)
    assert out.startswith("claimed 1, acked 1,")
    assert [job.state for job in client.list_jobs()] == ["done", "ready"]


@pytest.mark.parametrize(
    "arguments",
    [
        "app:worker",
        "app:async_worker",
        "app:HANDLERS --client app:client",
        "app:ASYNC --client app:async_client",
    ],
)
def test_application_codec_and_unopened_pool(arguments, database, client, folder):
    (folder / "app.py").write_text(APPLICATION.replace("DSN", repr(database)))
    client.create_queue("out")
    client.enqueue("mails", 0.1)
    result = worker("nonsense", folder, *arguments.split(), "--until-idle", "--log-level=warning")
    assert result.err == ""
    assert [job.payload for job in client.pop("out")] == [["Decimal('0.1')"]]


@pytest.mark.parametrize(
    ("flags", "changes"),
    [
        ("", {}),
        ("--listen --poll-interval 5s", {"listen": True, "poll_interval": 5 * SECOND}),
        ("-c 2 --max-abandoned 0", {"concurrency": 2, "max_abandoned": 0}),
        ("--processes 2 --max-jobs-per-process 9", {"processes": 2, "max_jobs_per_process": 9}),
    ],
)
def test_only_given_flags_override_the_worker(flags, changes, monkeypatch):
    own = Worker(
        Client(cli.UNREACHABLE), {"q": print}, worker="own", listen=False, poll_interval=SECOND
    )
    expected = replace(own._options, **changes)
    monkeypatch.setattr(own, "run", lambda **_: Report())
    monkeypatch.setattr(_worker, "load_handlers", lambda _: own)
    cli.pgq(cli.UNREACHABLE, "worker", "app:worker", *flags.split())
    assert (own.worker, own._options) == ("own", expected)


def test_health_and_signals_while_the_loop_is_blocked(database, client, folder):
    client.enqueue("mails", "wait")
    with started(database, folder, "jobs:BLOCKING", "--health-port", "0") as process:
        wait_for_handlers(folder)
        port = int(re.search(r"on 127.0.0.1 port (\d+)", (folder / "stderr").read_text())[1])
        assert probe(port, "/readyz") == (200, '{"live": true, "ready": true, "abandoned": 0}')
        process.terminate()
        wait_until(lambda: probe(port, "/readyz")[0] == 503, WAIT_TIMEOUT)
        assert probe(port, "/livez")[0] == 200
        (folder / "go").touch()
        assert wait_for_exit(process, folder).startswith("claimed 1, acked 1,")


def test_health_port_in_use(rejected):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        result = rejected("jobs:HANDLERS", "--health-port", str(port))
    message = f"pgq: cannot serve health checks on 127.0.0.1 port {port}: Address already in use\n"
    assert (result.code, result.err) == (1, message)


@pytest.mark.parametrize(
    "arguments",
    ["jobs:HANDLERS", "jobs:HANDLERS --processes 1 --queue-metrics", "jobs:ASYNC --queue-metrics"],
)
def test_metrics(arguments, database, client, folder):
    client.enqueue("mails", "wait")
    with started(database, folder, *arguments.split(), "--metrics-port", "0") as process:
        wait_for_handlers(folder)
        port = int(re.search(r"on 127.0.0.1 port (\d+)", (folder / "stderr").read_text())[1])
        running = 'pgq_jobs{queue="mails",state="running"} 1.0'
        assert (running in probe(port, "/metrics")[1]) == ("--queue-metrics" in arguments)
        (folder / "go").touch()
        acked = 'pgq_worker_jobs_total{outcome="acked"} 1.0'
        wait_until(lambda: acked in probe(port, "/metrics")[1], WAIT_TIMEOUT)
        process.terminate()
        assert wait_for_exit(process, folder).startswith("claimed 1, acked 1,")


def test_metrics_port_in_use(rejected):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        result = rejected("jobs:HANDLERS", "--metrics-port", str(port))
    message = f"pgq: cannot serve metrics on 127.0.0.1 port {port}: Address already in use\n"
    assert (result.code, result.err) == (1, message)


def test_drain_timeout_releases_jobs(database, client, folder):
    client.enqueue("mails", "wait")
    with started(database, folder, "jobs:HANDLERS", "--drain-timeout", "0s", "--json") as process:
        wait_for_handlers(folder)
        process.terminate()
        out = wait_for_exit(process, folder)
    assert json.loads(out) == asdict(Report(claimed=1, released=1))
    assert [(job.state, job.attempt) for job in client.list_jobs()] == [("ready", 0)]


def test_second_signal_stops_immediately(database, client, folder):
    client.enqueue("mails", "wait")
    # A fork would skip the interpreter's shutdown, which the running handler must not block.
    command = [sys.executable, "-m", "pgq_sql", "worker", "jobs:HANDLERS", "--dsn", database]
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True) as process:
        try:
            wait_for_handlers(folder)
            process.terminate()
            process.send_signal(signal.SIGINT)
            out, _ = process.communicate(timeout=WAIT_TIMEOUT)
        finally:
            process.kill()
    assert process.returncode == 0
    assert out.strip().endswith("left 1, cancelled 0")


def test_concurrency(database, client, folder):
    client.enqueue_many("mails", ["wait"] * 4)
    with started(database, folder, "jobs:HANDLERS", "-c", "3", "--prefetch", "0") as process:
        wait_for_handlers(folder, 3)
        (folder / "go").touch()
        wait_until(lambda: {job.state for job in client.list_jobs()} == {"done"}, WAIT_TIMEOUT)
        process.terminate()
        wait_for_exit(process, folder)


@pytest.mark.parametrize(
    "name", ["CONSUMER", "BATCH", "ASYNC", "PARTIAL", "OBJECT", "ASYNC_CONSUMER"]
)
def test_handler_kinds(name, database, client, folder):
    client.enqueue_many("mails", [1, 2, 3])
    result = worker(database, folder, f"jobs:{name}", "--until-idle", "--json")
    report = json.loads(result.out)
    released = report["released"]  # the jobs that started late on a busy machine
    assert report == asdict(Report(claimed=3 + released, acked=3, released=released))


def test_signal_lets_running_coroutines_finish(database, client, folder):
    client.enqueue_many("mails", ["wait"] * 9)
    with started(database, folder, "jobs:ASYNC", "-c", "5", "--prefetch", "0") as process:
        wait_for_handlers(folder, 5)
        os.kill(process.pid, signal.SIGINT)
        (folder / "go").touch()
        out = wait_for_exit(process, folder)
    assert out.startswith("claimed 5, acked 5,")


@pytest.mark.parametrize("name", ["HANDLERS", pytest.param("ASYNC", marks=pytest.mark.lab)])
def test_waits_for_an_unreachable_database(name, folder):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
    dsn = f"postgresql://127.0.0.1:{port}/x"
    with started(dsn, folder, f"jobs:{name}") as process:
        wait_for_log(folder, "database unavailable, retrying")
        process.terminate()
        out = wait_for_exit(process, folder)
    assert out.startswith("claimed 0")


def test_exits_on_permanent_errors(database, empty_database, folder):
    result = worker("nonsense", folder, "jobs:HANDLERS", fails=True)
    assert (result.code, result.out) == (3, "")
    assert "not a connection string" in result.err
    result = worker(database, folder, "jobs:ASYNC", "--listener-dsn", "nonsense", fails=True)
    assert (result.code, result.out) == (3, "")
    for name in ("ASYNC", "HANDLERS"):
        result = worker(empty_database, folder, f"jobs:{name}", fails=True)
        # The error follows the worker's log lines.
        assert "Traceback" not in result.err
        assert result.err.splitlines()[-1].startswith("pgq: ")
    assert result.code == 1
    assert "pgq migrate" in result.err


@pytest.mark.parametrize("name", ["HANDLERS", pytest.param("ASYNC", marks=pytest.mark.lab)])
def test_waits_for_a_missing_queue(name, database, client, folder):
    client.drop_queue("mails")
    with started(database, folder, f"jobs:{name}", "--poll-interval", "100ms") as process:
        wait_for_log(folder, "no such queue")
        client.create_queue("mails")
        client.enqueue("mails")
        wait_until(lambda: {job.state for job in client.list_jobs()} == {"done"}, WAIT_TIMEOUT)
        process.terminate()
        out = wait_for_exit(process, folder)
    assert out.startswith("claimed 1,")


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (("jobs",), "MODULE:HANDLERS"),
        (("jobs:",), "MODULE:HANDLERS"),
        ((":HANDLERS",), "MODULE:HANDLERS"),
        (("nowhere:HANDLERS",), "module nowhere was not found"),
        (("jobs.nowhere:HANDLERS",), "module jobs.nowhere was not found"),
        (("jobs:NOWHERE",), "NOWHERE was not found in jobs"),
        (("jobs:NUMBER",), "must be a non-empty mapping"),
        (("jobs:NOTHING",), "must be a non-empty mapping"),
        (("jobs:mails",), "must be a non-empty mapping"),
        (("jobs:MIXED",), "mixes sync and async"),
        (("jobs:NO_FUNCTION",), "to a callable"),
        (("jobs:NO_CONSUMER",), "to a callable"),
        (("jobs:NO_QUEUE",), "to a callable"),
        (("jobs:HANDLERS", "--concurrency", "0"), "concurrency"),
        (("jobs:HANDLERS", "--prefetch", "-1"), "prefetch"),
        (("jobs:HANDLERS", "--poll-interval", "0s"), "poll-interval"),
        (("jobs:HANDLERS", "--drain-timeout", "5"), "drain-timeout"),
        (("jobs:HANDLERS", "--log-level", "loud"), "log-level"),
        (("jobs:worker", "--dsn", cli.UNREACHABLE), "--dsn cannot be used with jobs:worker"),
        (("jobs:worker", "--schema", "pgq_sql"), "--schema cannot be used with jobs:worker"),
        (("jobs:worker", "--client", "jobs:client"), "--client cannot be used with jobs:worker"),
        (("jobs:HANDLERS", "--client=jobs:client", "--schema=s"), "cannot be used with --client"),
        (("jobs:HANDLERS", "--client", "jobs:NUMBER"), "require Client, not int"),
        (("jobs:ASYNC", "--client", "jobs:client"), "require AsyncClient, not Client"),
        (("jobs:HANDLERS", "--processes", "2", "-c", "8"), "--concurrency cannot be used with"),
        (("jobs:isolated", "-c", "8"), "--concurrency cannot be used with"),
        (("jobs:HANDLERS", "--max-jobs-per-process", "2"), "without --processes"),
        (("jobs:HANDLERS", "--health-host", "127.0.0.1"), "without --health-port"),
        (("jobs:HANDLERS", "--health-port", "65536"), "health port must be between 0 and 65535"),
        (("jobs:HANDLERS", "--queue-metrics"), "without --metrics-port"),
        (("jobs:HANDLERS", "--metrics-port", "65536"), "metrics port must be between 0 and 65535"),
    ],
)
def test_usage_error(arguments, message, rejected):
    result = rejected(*arguments)
    assert (result.code, result.out) == (2, "")
    assert message in result.err


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("import nowhere", "ModuleNotFoundError: No module named 'nowhere'"),
        ("x = 1\nx.y", "AttributeError: 'int' object has no attribute 'y'"),
        ("x = (", "SyntaxError: "),
        ("import sys\nsys.exit(0)", "SystemExit: 0"),
        ("raise GeneratorExit", "GeneratorExit"),
        ("def __getattr__(name):\n    raise SystemExit", "SystemExit"),
    ],
)
def test_import_failure(source, message, folder, rejected):
    (folder / "broken.py").write_text(source)
    result = rejected("broken:HANDLERS")
    assert (result.code, result.out) == (1, "")
    assert result.err.startswith(f"pgq: importing broken failed: {message}")
    assert f"broken.py, line {source.count(chr(10)) + 1})" in result.err
    assert result.err.count("\n") == 1
