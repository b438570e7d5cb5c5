"""The end of a worker's process, and of the processes that its handlers leave behind."""

import os
import re
import subprocess
import sys
from contextlib import contextmanager

import pytest

from support.postgres.servers import wait_until
from support.worker.workers import PROGRAM_TIMEOUT, WAIT_TIMEOUT, states

QUEUE_OPTIONS = {"max_attempts": 1}

APP = """
import asyncio, atexit, logging.handlers, multiprocessing, os, sys, threading, time
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from pathlib import Path
from pgq_sql import AsyncClient, AsyncWorker

buffer = logging.handlers.MemoryHandler(1000, 100, logging.FileHandler("log"))
logging.basicConfig(handlers=[buffer])
pool = ThreadPoolExecutor()

@atexit.register
def at_exit():
    assert threading.current_thread() is threading.main_thread()
    Path(f"exited-{os.getpid()}").touch()

def block():
    Path("started").touch()
    time.sleep(600)

async def resist():
    while True:
        try:
            await asyncio.sleep(600)
        except asyncio.CancelledError:
            pass

async def leave_work(job):
    global task
    if job.payload == "task":
        task = asyncio.create_task(resist())
    elif job.payload == "process":
        multiprocessing.get_context("spawn").Process(target=time.sleep, args=[600]).start()
    elif job.payload == "threads":
        pool.submit(time.sleep, 600)
        threading.Thread(target=time.sleep, args=[600], name="left", daemon=False).start()
        asyncio.get_running_loop().run_in_executor(None, time.sleep, 600)
    else:
        await asyncio.to_thread(block)

def finish_later(job):
    def finish():
        threading.main_thread().join()
        time.sleep(1.5)
        Path("finished").touch()
    threading.Thread(target=finish, daemon=False).start()

async def finish_later_in_loop(job):
    async def finish():
        try:
            await asyncio.sleep(600)
        finally:
            await asyncio.to_thread(time.sleep, 1.5)
            Path("finished").touch()
    global task
    task = asyncio.create_task(finish())

HANDLERS, LATER, LATER_IN_LOOP = {"q": leave_work}, {"q": finish_later}, {"q": finish_later_in_loop}

async def main():
    async with AsyncClient(os.environ["PGQ_DSN"]) as client:
        await AsyncWorker(client, HANDLERS, drain_timeout=timedelta(0)).run(signals=True)

if __name__ == "__main__":
    asyncio.run(main())
    sys.exit(7)
"""
PGQ = ("-m", "pgq_sql", "worker")


@pytest.fixture
def start(client, database, tmp_path):
    (tmp_path / "app.py").write_text(APP)

    @contextmanager
    def python(*arguments):
        with subprocess.Popen(
            [sys.executable, *arguments],
            cwd=tmp_path,
            env=os.environ | {"PGQ_DSN": database},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        ) as process:
            try:
                yield process
            finally:
                process.kill()

    return python


def ending(process):
    """Wait until the process and everything that has inherited its output have ended."""
    text, _ = process.communicate(timeout=PROGRAM_TIMEOUT)
    return process.returncode, text


def terminate(process, conn, tmp_path):
    def only_one_job_runs():
        return (tmp_path / "started").exists() and len(states(conn)) == 1

    wait_until(only_one_job_runs, WAIT_TIMEOUT)
    process.terminate()
    result = ending(process)
    assert states(conn) == [("ready", 0)]
    assert (tmp_path / f"exited-{process.pid}").exists()
    assert re.search("threads still running: .*asyncio_", (tmp_path / "log").read_text())
    return result


def test_the_command_exits_despite_the_work_that_handlers_left(client, conn, start, tmp_path):
    client.enqueue_many("q", ["task", "process", "threads", "to_thread"])
    with start(*PGQ, "app:HANDLERS", "--drain-timeout=0s") as process:
        status, text = terminate(process, conn, tmp_path)
    assert status == 0
    assert "claimed 4, acked 3" in text


def test_a_program_exits_with_its_own_status(client, conn, start, tmp_path):
    client.enqueue_many("q", ["threads", "to_thread"])
    with start("app.py") as process:
        assert terminate(process, conn, tmp_path) == (7, "")


@pytest.mark.parametrize("handlers", ["LATER", "LATER_IN_LOOP"])
def test_without_a_signal_the_command_waits_for_threads(client, start, tmp_path, handlers):
    client.enqueue("q")
    with start(*PGQ, f"app:{handlers}", "--until-idle", "--drain-timeout=0s") as process:
        assert ending(process)[0] == 0
    assert (tmp_path / "finished").exists()


def test_a_command_that_fails_waits_for_threads(start, tmp_path):
    (tmp_path / "app.py").write_text(APP + "finish_later(None)\nMISSING = {'missing': print}")
    with start(*PGQ, "app:MISSING", "--until-idle") as process:
        assert ending(process)[0] != 0
    assert (tmp_path / "finished").exists()


ENDLESS = """
if __name__ == "app" and multiprocessing.current_process().name == "MainProcess":
    threading.Thread(target=time.sleep, args=[600], name="metrics").start()
"""
DEAD_THREAD = """
from pgq_sql import Client, Worker
client = Client(os.environ["PGQ_DSN"], loads=lambda text: sys.exit(0))
worker = Worker(client, {"q": print}, drain_timeout=timedelta(0))
"""
STUCK_LOOP = """
from contextlib import asynccontextmanager
from pgq_sql.tasks import Tasks

@asynccontextmanager
async def lifespan():
    global task
    task = asyncio.create_task(resist())
    asyncio.get_running_loop().run_in_executor(None, time.sleep, 600)
    await asyncio.sleep(0)
    raise OSError("no cache")
    yield

tasks = Tasks(AsyncClient(os.environ["PGQ_DSN"]), lifespan=lifespan)

@tasks.task(queue="q")
async def nothing() -> None: ...
"""


@pytest.mark.parametrize(
    ("code", "arguments", "status"),
    [
        ("raise KeyError", "app:HANDLERS --drain-timeout=0s", 1),
        ("", "app:HANDLERS --drain-timeout=0s --dsn=nonsense", 3),
        ("", "app:HANDLERS --drain-timeout=0s --schema=missing --processes=1", 1),
        (DEAD_THREAD, "app:worker", 1),
        (STUCK_LOOP, "app:tasks --drain-timeout=0s", 1),
    ],
    ids=["import", "dsn", "processes", "running", "loop"],
)
def test_an_error_limits_the_wait(client, start, tmp_path, code, arguments, status):
    client.enqueue("q", "unreadable")
    (tmp_path / "app.py").write_text(APP + ENDLESS + code)
    with start(*PGQ, *arguments.split()) as process:
        assert ending(process)[0] == status
    assert (tmp_path / f"exited-{process.pid}").exists()
    assert re.search("threads still running: .*metrics", (tmp_path / "log").read_text())


@pytest.mark.lab
def test_a_child_runs_its_exit_handlers_despite_threads(client, start, tmp_path):
    client.enqueue_many("q", ["threads", "task"])
    with start(*PGQ, "app:HANDLERS", "--processes=1", "--until-idle") as process:
        assert ending(process)[0] == 0
    assert len(list(tmp_path.glob("exited-*"))) == 2


@pytest.mark.lab
def test_an_exit_handler_that_does_not_return_is_interrupted(client, conn, start, tmp_path):
    (tmp_path / "app.py").write_text(APP + "atexit.register(time.sleep, 600)")
    client.enqueue("q", "to_thread")
    with start(*PGQ, "app:HANDLERS", "--drain-timeout=0s") as process:
        assert terminate(process, conn, tmp_path)[0] == 0
    assert "interrupting an exit handler" in (tmp_path / "log").read_text()


ORPHANS = """
import ctypes, os, subprocess
from pgq_sql import Client, Worker

def crash(job):
    print(subprocess.Popen(["sleep", "600"]).pid)
    os._exit(1)

if __name__ == "__main__":
    PR_SET_CHILD_SUBREAPER = 36
    assert ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0
    with Client(os.environ["PGQ_DSN"]) as client:
        client.enqueue("q")
        assert Worker(client, {"q": crash}, processes=1).run(until_idle=True).dead == 1
    try:
        assert os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG) is None
    except ChildProcessError:
        pass
"""


@pytest.mark.skipif(sys.platform != "linux", reason="subreapers are a feature of Linux")
def test_a_subreaper_collects_the_processes_of_a_dead_child(start, tmp_path):
    (tmp_path / "orphans.py").write_text(ORPHANS)
    with start("orphans.py") as process:
        status, text = ending(process)
    assert status == 0, text
