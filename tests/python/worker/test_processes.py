"""Handlers that run in child processes."""

import asyncio
import json
import logging
import os
import signal
import subprocess
import sys
import threading
from contextlib import contextmanager
from functools import partial

import pytest

from pgq_sql import (
    AsyncClient,
    AsyncWorker,
    BatchConsumer,
    Client,
    Consumer,
    InvalidArgument,
    InvalidState,
    Report,
    Worker,
)
from pgq_sql.metrics import timed
from pgq_sql.tracing import traced
from support.apps import process_app as app
from support.postgres.servers import ROOT, wait_until
from support.worker.workers import (
    SECOND,
    WAIT_TIMEOUT,
    force_prefetch,
    messages,
    running,
    set_timings,
    states,
)

QUEUE_OPTIONS = {"max_attempts": 1, "keep_done": 600 * SECOND}


@pytest.fixture(autouse=True)
def environment(monkeypatch, client):
    monkeypatch.setenv("PGQ_DSN", client._database.conninfo)
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "tests"))


def run(client, payloads, handlers=app.HANDLERS, **options):
    client.enqueue_many("q", payloads)
    return Worker(client, handlers, processes=1, **options).run(until_idle=True)


def column(conn, name, view="done_jobs"):
    return [one for (one,) in conn.execute(f"select {name} from pgq_sql.{view} order by job_id")]


def effects(conn):
    query = "select n from effects order by n"
    wait_until(lambda: conn.execute(query).rowcount, WAIT_TIMEOUT)
    return [n for (n,) in conn.execute(query)]


def wait_for_exit(pids):
    def ended():
        command = ["ps", "-o", "stat=", "-p", ",".join(map(str, pids))]
        found = subprocess.run(command, capture_output=True, text=True, check=False).stdout
        return all(state.startswith("Z") for state in found.split())

    wait_until(ended, WAIT_TIMEOUT)


@contextmanager
def python(*arguments):
    with subprocess.Popen(
        [sys.executable, *arguments],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        process_group=0,
    ) as process:
        try:
            yield process
        finally:
            process.kill()


cli = partial(
    python, "-m", "pgq_sql", "worker", "support.apps.process_app:HANDLERS", "--processes=1"
)


def test_outcomes_and_logs_reach_the_parent(client, conn, caplog):
    caplog.set_level(logging.INFO)
    report = run(client, ["pid", "bad_result", "bad_exception", "transaction", "ack", "logs"])
    assert (report.acked, report.dead, report.lost) == (5, 1, 0)
    pid, *others = column(conn, "result")
    assert pid != os.getpid()
    assert others == [None] * 4
    assert effects(conn) == [0]
    assert "Local: <unlocked" in column(conn, "error", "dead_jobs")[0]
    assert caplog.messages.count("job ran") == 1
    assert "result dropped: not JSON serializable" in caplog.text
    wait_for_exit([pid])


def test_a_large_call_reaches_a_child_that_is_sending_a_large_log_record(client, monkeypatch):
    force_prefetch(monkeypatch, 2)
    monkeypatch.setattr("socket.MSG_DONTWAIT", 0)  # macOS ignores it in `send`
    client.enqueue_many("q", ["", "x" * 900_000], max_attempts=2)
    consumer = Consumer(app.log_between_calls, timeout=5 * SECOND)
    report = Worker(client, {"q": consumer}, processes=1).run(until_idle=True)
    assert (report.acked, report.retried) == (2, 0)


@pytest.mark.parametrize(
    ("payload", "ending"),
    [
        ("segfault", "was killed by SIGSEGV"),
        pytest.param("sigkill", "was killed by SIGKILL", marks=pytest.mark.lab),
        pytest.param("exit_3", "exited with status 3", marks=pytest.mark.lab),
    ],
)
def test_a_crash_fails_only_its_job(client, conn, payload, ending):
    assert run(client, ["pid", payload, "pid"]).acked == 2
    errors = column(conn, "error", "dead_jobs")
    assert errors == [f"ChildProcessError: the handler's process {ending}"]


@pytest.mark.lab
def test_the_deaths_of_children_reach_the_crash_limit(client, conn, caplog):
    client.alter_queue("q", max_attempts=42, retry_delay=0 * SECOND)
    assert run(client, ["exit_3"]).dead == 1
    assert column(conn, "attempt", "dead_jobs") == [6]
    assert column(conn, "error", "dead_jobs") == [
        "max_crashes reached: the job crashed 6 times in a row\n"
        "ChildProcessError: the handler's process exited with status 3"
    ]
    assert "dead-lettered: ChildProcessError" in messages(caplog.records, logging.ERROR)[0]


@pytest.mark.lab
@pytest.mark.parametrize(
    ("consumer", "payloads"),
    [
        (Consumer(app.dispatch, timeout=SECOND / 5), ["hang"]),
        (BatchConsumer(app.dispatch_each), ["pid", "exit_3"]),
    ],
    ids=["timeout", "batch"],
)
def test_a_timeout_or_the_death_of_a_batch_is_no_crash(client, conn, consumer, payloads):
    client.alter_queue("q", max_attempts=5, max_crashes=4, retry_delay=0 * SECOND)
    run(client, payloads, {"q": consumer})
    assert column(conn, "attempt", "dead_jobs") == [5] * len(payloads)


@pytest.mark.lab
def test_a_timeout_ends_the_child_its_processes_and_its_statement(client, conn, caplog):
    handlers = {"q": Consumer(app.dispatch, timeout=SECOND)}
    assert run(client, ["hang", "hang_in_statement", "pid"], handlers).acked == 1
    error = "pgq_sql.errors.HandlerTimeout: the handler timed out after 1 s"
    assert column(conn, "error", "dead_jobs") == [error] * 2
    assert messages(caplog.records, logging.WARNING) == []
    wait_for_exit(effects(conn))


@pytest.mark.lab
def test_the_death_of_an_idle_child_uses_no_attempt(client, conn):
    worker = Worker(client, app.HANDLERS, processes=1)
    with running(worker):
        client.enqueue("q", "pid")
        wait_until(lambda: worker.report.acked == 1, WAIT_TIMEOUT)
        (pid,) = column(conn, "result")
        os.kill(pid, signal.SIGSTOP)
        client.enqueue("q", "pid")
        wait_until(lambda: worker.report.claimed == 2, WAIT_TIMEOUT)
        os.kill(pid, signal.SIGKILL)
        wait_until(lambda: worker.report.acked == 2, WAIT_TIMEOUT)
    assert column(conn, "attempt") == [1, 1]


@pytest.mark.lab
def test_children_are_recycled(client, conn):
    run(client, ["pid"] * 3, {"q": traced(timed(app.dispatch))}, max_jobs_per_process=2)
    first, second, third = column(conn, "result")
    assert first == second != third


@pytest.mark.lab
def test_a_handler_can_hold_the_gil(client, caplog):
    client.alter_queue("q", visibility_timeout=2 * SECOND)
    assert run(client, ["hold_gil"]) == Report(claimed=1, acked=1)
    assert messages(caplog.records, logging.WARNING) == []


@pytest.mark.lab
def test_a_handler_can_use_multiprocessing(client, conn):
    run(client, ["pools"])
    assert column(conn, "result") == [[1, 1, 1]]


@pytest.mark.lab
def test_a_batch_with_a_custom_codec_and_a_lost_job(client, conn):
    client.alter_queue("q", visibility_timeout=2 * SECOND)
    client.enqueue_many("q", [1, {"a": 1}, 3, "unreadable"])
    dumps = partial(json.dumps, default=dict)
    with Client(client._database.conninfo, dumps=dumps, loads=app.loads) as custom:
        worker = Worker(custom, {"q": BatchConsumer(app.batch)}, processes=1)
        with running(worker):
            assert effects(conn) == [3]
            conn.execute("update pgq_sql.job set token = token + 100 where payload = '1'")
    assert worker.report == Report(claimed=4, acked=1, dead=2, lost=1)
    assert column(conn, "result") == [{"read only": {"a": 1}}]


def test_coroutines_share_one_loop(client, conn):
    async def main():
        async with AsyncClient(client._database.conninfo) as own:
            return await AsyncWorker(own, {"q": app.coroutine}, processes=1).run(until_idle=True)

    client.enqueue_many("q", [1, 2])
    assert asyncio.run(main()).acked == 2
    assert effects(conn) == [1, 1]


def test_a_handler_with_local_state_is_rejected(client, conn):
    lock = threading.Lock()
    with pytest.raises(InvalidArgument, match="the handler for queue q cannot be pickled"):
        run(client, [1], {"q": lambda _: lock.locked()})
    assert states(conn) == [("ready", 0)]


@pytest.mark.parametrize(
    ("options", "message"),
    [({"processes": 0}, "at least 1"), ({"max_jobs_per_process": 1}, "requires processes")],
)
def test_invalid_options(client, options, message):
    with pytest.raises(InvalidArgument, match=message):
        Worker(client, app.HANDLERS, **options)


@pytest.mark.parametrize(
    ("load", "reason"),
    [
        ((int, ("x",)), "ValueError"),
        pytest.param((os._exit, (3,)), "it exited", marks=pytest.mark.lab),
    ],
)
def test_a_child_that_cannot_start_stops_the_worker(client, conn, load, reason):
    class Handler:
        __call__ = print

        def __reduce__(self):
            return load

    with pytest.raises(InvalidState, match=f"a child process cannot start: {reason}"):
        run(client, [1], {"q": Handler()})
    assert states(conn) == [("ready", 0)]


IMPORTS = """\
import asyncio, os, time
from datetime import timedelta
from pgq_sql import *
from psycopg_pool import *
from support.apps.process_app import coroutine, transaction
DSN = os.environ["PGQ_DSN"]
"""
SCRIPTS = {
    "slow import": """
time.sleep(1.5)
handlers = lambda: {"q": Consumer(lambda job: None, timeout=timedelta(seconds=1))}
worker = Worker(Client(DSN), handlers(), processes=2)
if __name__ == "__main__":
    print(worker.run(until_idle=True))""",
    "few descriptors": """
import resource
if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (40, 1000))
    print(Worker(Client(DSN), {"q": transaction}, processes=4).run(until_idle=True))""",
    "lambda in a mapping": """
HANDLERS = {"q": lambda job: None}
if __name__ == "__main__":
    print(Worker(Client(DSN), HANDLERS, processes=1).run(until_idle=True))""",
    "pool": """
client = Client(ConnectionPool(DSN, open=True))
if __name__ == "__main__":
    print(Worker(client, {"q": transaction}, processes=1).run(until_idle=True))
    client._database.conninfo.close()""",
    "async pool": """
pool = AsyncConnectionPool(DSN, open=False)
async def main():
    async with pool, AsyncClient(pool) as client:
        print(await AsyncWorker(client, {"q": coroutine}, processes=1).run(until_idle=True))
if __name__ == "__main__":
    asyncio.run(main())""",
}


def output(tmp_path, script):
    (tmp_path / "main.py").write_text(IMPORTS + script)
    with python(tmp_path / "main.py") as process:
        return process.communicate(timeout=WAIT_TIMEOUT)[0]


@pytest.mark.lab
@pytest.mark.parametrize("name", SCRIPTS)
def test_a_script(client, tmp_path, name):
    client.enqueue("q", 1)
    assert output(tmp_path, SCRIPTS[name]) == f"{Report(claimed=1, acked=1)}\n"


@pytest.mark.lab
def test_a_script_that_runs_its_worker_on_import_is_rejected(tmp_path):
    text = output(tmp_path, "Worker(Client(DSN), {'q': transaction}, processes=1).run()")
    assert "a child process cannot start" in text


@pytest.mark.lab
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_to_every_process_drains(client, conn, number):
    client.enqueue("q", "wait_for_lock")
    conn.execute("select pg_advisory_lock(1)")
    with cli() as process:
        os.killpg(os.getpgid(effects(conn)[0]), number)
        os.killpg(process.pid, number)
        conn.execute("select pg_advisory_unlock(1)")
        text, _ = process.communicate(timeout=WAIT_TIMEOUT)
    assert process.returncode == 0
    assert "claimed 1, acked 1" in text
    assert text.count("INFO app: job ran") == 1


def test_an_ack_does_not_wait_for_the_jobs_behind_it(client, conn, monkeypatch):
    """While prefetched jobs wait, the worker collects settlements, but only for a short time."""
    force_prefetch(monkeypatch, 10)
    set_timings(monkeypatch, settle_interval=0.5)
    client.enqueue_many("q", ["transaction", "pid", "pid", "hang"] + ["pid"] * 20, max_attempts=2)
    worker = Worker(client, app.HANDLERS, processes=1, drain_timeout=0 * SECOND)
    with running(worker):
        effects(conn)
        wait_until(lambda: worker.report.acked == 3, WAIT_TIMEOUT)


def test_the_drain_timeout_kills_the_child_and_releases_its_job(client, conn):
    client.enqueue("q", "hang")
    with running(Worker(client, app.HANDLERS, processes=1, drain_timeout=0 * SECOND)):
        pids = effects(conn)
    assert states(conn) == [("ready", 0)]
    wait_for_exit(pids)
