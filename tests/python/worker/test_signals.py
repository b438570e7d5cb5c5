"""Stop signals in forked children and in event loops."""

import asyncio
import json
import signal
import subprocess
import sys
import threading

from pgq_sql import AsyncClient, AsyncWorker, Report
from support.postgres.servers import wait_until
from support.worker.workers import PROGRAM_TIMEOUT

FORKS = """
import asyncio, json, os, signal, sys

early = None
# This hook precedes the package's, so the signal arrives before the child has reset anything.
os.register_at_fork(after_in_child=lambda: early and signal.raise_signal(early))

from pgq_sql import AsyncClient, AsyncWorker, Client, Worker

def fork(before=None, after=None):
    global early
    early = before
    if (pid := os.fork()) == 0:
        try:
            if after:
                signal.raise_signal(after)
        except KeyboardInterrupt:
            os._exit(130)
        os._exit(signal.pthread_sigmask(signal.SIG_BLOCK, []) != {signal.SIGUSR2})
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])

def handle(job):
    codes = [fork(**{job.payload: n}) for n in (signal.SIGTERM, signal.SIGINT, signal.SIGWINCH)]
    assert signal.pthread_sigmask(signal.SIG_BLOCK, []) == {signal.SIGUSR2}
    print(json.dumps([job.payload, codes]), flush=True)

async def main():
    async def in_loop(job):
        handle(job)

    asyncio.get_running_loop().add_signal_handler(signal.SIGWINCH, print, '"parent woken"')
    async with AsyncClient(sys.argv[1]) as client:
        await AsyncWorker(client, {"q": in_loop}, concurrency=1).run(signals=True, until_idle=True)

signal.pthread_sigmask(signal.SIG_SETMASK, [signal.SIGUSR2])
signal.signal(signal.SIGTERM, lambda *_: os._exit(7))
with Client(sys.argv[1]) as client:
    client.enqueue_many("q", ["before", "after"])
    Worker(client, {"q": handle}, concurrency=1).run(signals=True, until_idle=True)
    client.enqueue_many("q", ["before", "after"])
    asyncio.run(main())
print(fork(after=signal.SIGTERM))
"""


def test_forked_children_have_default_handlers(client, database):
    command = [sys.executable, "-c", FORKS, database]
    output = subprocess.check_output(command, timeout=PROGRAM_TIMEOUT)
    *during, afterwards = map(json.loads, output.splitlines())
    before = ["before", [-signal.SIGTERM, -signal.SIGINT, 0]]
    after = ["after", [-signal.SIGTERM, 130, 0]]
    # A worker releases a job that it cannot start soon, so the jobs can run in either order.
    for of_one_worker in (during[:2], during[2:]):
        assert of_one_worker in ([before, after], [after, before])
    # Without a running worker, the child keeps the application's handler.
    assert afterwards == 7


def test_signal_in_another_thread_while_the_loop_sleeps(client, database):
    def interrupt():
        main = threading.main_thread().ident
        wait_until(lambda: sys._current_frames()[main].f_code.co_name == "select")
        signal.pthread_kill(threading.get_ident(), signal.SIGTERM)
        wait_until(lambda: not worker.health().ready)

    async def handle(_):
        await asyncio.to_thread(interrupt)

    client.enqueue("q")
    worker = AsyncWorker(AsyncClient(database), {"q": handle})
    assert asyncio.run(worker.run(signals=True)) == Report(claimed=1, acked=1)


def test_ctrl_break_of_windows_stops_the_worker(client, database):
    program = """
import signal, sys
signal.SIGBREAK = signal.SIGUSR1
from pgq_sql import Client, Worker
with Client(sys.argv[1]) as client:
    worker = Worker(client, {"q": lambda job: signal.raise_signal(signal.SIGBREAK)})
    print(worker.run(signals=True).acked)
"""
    client.enqueue("q")
    assert subprocess.check_output([sys.executable, "-c", program, database], timeout=60) == b"1\n"
