"""A child that holds the GIL ends with a killed worker, and so do the processes that it started."""

import os
import signal
import subprocess
import sys

import pytest

from support.postgres.servers import ROOT, wait_until
from support.worker.workers import PROGRAM_TIMEOUT, WAIT_TIMEOUT

PROGRAM = """
import os, sys, threading
from pgq_sql import Client, Worker
from pgq_sql.worker._process import _monitor
from support.apps.process_app import hang

_monitor.SHELL = sys.argv[1]
threading.Thread(target=Worker(Client(), {"q": hang}, processes=1).run).start()
input()
if not os.fork():  # this process outlives the worker
    print("forked", flush=True)
    sys.stdin.read()
    os._exit(0)
threading.Event().wait()
"""


def have_ended(pids):
    command = ["ps", "-o", "stat=", "-p", ",".join(map(str, pids))]
    states = subprocess.run(command, capture_output=True, text=True, check=False).stdout
    return all(state.startswith("Z") for state in states.split())


@pytest.mark.parametrize("shell", ["/bin/sh", "/missing/sh"])
def test_children_end_with_a_killed_parent(client, conn, database, shell):
    client.enqueue("q")
    with subprocess.Popen(
        [sys.executable, "-c", PROGRAM, shell],
        env=os.environ | {"PGQ_DSN": database, "PYTHONPATH": str(ROOT / "tests")},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as worker:
        try:
            wait_until(lambda: conn.execute("table effects").rowcount, PROGRAM_TIMEOUT)
            pids = [pid for (pid,) in conn.execute("table effects")]
            os.kill(os.getpgid(pids[0]), signal.SIGTERM)  # the monitor must ignore this
            print(file=worker.stdin, flush=True)
            assert worker.stdout.readline() == "forked\n"
            assert not have_ended(pids)
        finally:
            worker.kill()
        wait_until(lambda: have_ended(pids), WAIT_TIMEOUT)
