"""An application for workers with child processes. A job's payload names the function to call."""

import asyncio
import ctypes
import json
import logging
import multiprocessing
import os
import resource
import signal
import subprocess
import sys
import threading
import time
from types import MappingProxyType

import psycopg

from pgq_sql import DeadLetter


def pid(job):
    return os.getpid()


def segfault(job):
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    os.kill(os.getpid(), signal.SIGSEGV)


def sigkill(job):
    os.kill(os.getpid(), signal.SIGKILL)


def exit_3(job):
    os._exit(3)


def bad_result(job):
    return threading.Lock()


def bad_exception(job):
    class Local(Exception):
        pass

    raise Local(threading.Lock())


def logs(job):
    cycle = []
    cycle.append(cycle)
    logging.getLogger("app").info("job %s", "ran", extra={"lock": threading.Lock(), "cycle": cycle})


def log_lines(job):
    for n in range(job.payload):
        logging.getLogger("app").info("line %d", n)


def log_and_die(job):
    log_lines(job)
    sigkill(job)


def log_and_hang(job):
    log_lines(job)
    time.sleep(600)


def log_levels(job):
    for n in range(60):
        level = logging.WARNING if n % 7 == 0 else logging.INFO
        padding = "x" * 100_000 if n == 30 else ""
        logging.getLogger("app").log(level, "%d %d", job.job_id, n, extra={"padding": padding})


def transaction(job):
    with job.transaction() as conn:
        conn.execute("insert into effects values (%s)", [len(job.child_results())])


def ack(job):
    with psycopg.connect(os.environ["PGQ_DSN"]) as conn:
        job.ack(conn=conn)


def record(*numbers):
    with psycopg.connect(os.environ["PGQ_DSN"]) as conn:
        conn.execute("insert into effects select unnest(%s::bigint[])", [list(numbers)])


def hold_gil(job):
    ctypes.PyDLL(None).sleep(3)


def hang(job):
    with subprocess.Popen([sys.executable, "-c", "import time; time.sleep(60)"]) as process:
        record(os.getpid(), process.pid)
        ctypes.PyDLL(None).sleep(60)


def hang_in_statement(job):
    with job.transaction() as conn:
        conn.execute("select pg_sleep(60)")


def wait_for_lock(job):
    record(os.getpid())
    with job.transaction() as conn:
        conn.execute("select pg_advisory_xact_lock(1)")
    logs(job)


def pools(job):
    results = []
    for method in multiprocessing.get_all_start_methods():
        with multiprocessing.get_context(method).Pool(1) as pool:
            results += pool.map(abs, [-1])
            pool.apply_async(time.sleep, [60])
    return results


def dispatch(job):
    return globals()[job.payload](job)


def batch(jobs):
    record(len(jobs))
    jobs[0].lost.wait()
    return [None, {"read only": jobs[1].payload}, DeadLetter("third")]


def dispatch_each(jobs):
    return [dispatch(job) for job in jobs]


def loads(text):
    if text == '"unreadable"':
        raise ValueError(text)
    return json.loads(text, object_hook=MappingProxyType)


LOOPS = set()


async def coroutine(job):
    LOOPS.add(asyncio.get_running_loop())
    async with job.transaction() as conn:
        await conn.execute("insert into effects values (%s)", [len(LOOPS)])


HANDLERS = {"q": lambda job: globals()[job.payload](job)}


LEAK = 200 * 2**20
LEAKED = []


def leak(job):
    LEAKED.append(b"x" * LEAK)
    return os.getpid()


class LogsWhenCollected(dict):
    def __del__(self):
        logging.getLogger("app").warning("x" * 2_000_000)


def log_between_calls(job):
    return LogsWhenCollected()


class SlowToLoad:
    """A handler that a child cannot load while the file `blocker` exists."""

    def __init__(self, blocker):
        self.blocker = blocker

    def __setstate__(self, state):
        while state["blocker"].exists():
            time.sleep(0.02)

    def __call__(self, job):
        pass
