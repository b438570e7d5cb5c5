"""`pgq worker` shows where a segmentation fault was, unless the application handles it itself."""

import os
import subprocess
import sys

import pytest

from support.worker.workers import PROGRAM_TIMEOUT

APP = """
import ctypes, faulthandler, resource, signal
resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
{setup}
def decode_image(job):
    ctypes.string_at(0)
HANDLERS = dict(q=decode_image)
"""


@pytest.fixture
def crash(client, database, tmp_path):
    """Run a job that crashes, and return the worker's stderr."""

    def run(option, setup=""):
        (tmp_path / "app.py").write_text(APP.format(setup=setup))
        client.enqueue("q", max_attempts=1)
        return subprocess.run(
            [sys.executable, "-m", "pgq_sql", "worker", "app:HANDLERS", "--until-idle", option],
            cwd=tmp_path,
            env=os.environ | {"PGQ_DSN": database, "PYTHONFAULTHANDLER": ""},
            capture_output=True,
            text=True,
            timeout=PROGRAM_TIMEOUT,
            check=False,
        ).stderr

    return run


def test_a_worker_without_children_prints_the_stack(crash):
    assert "in decode_image" in crash("--concurrency=1")


@pytest.mark.parametrize("option", ["--processes=1", "--concurrency=1"])
def test_the_applications_faulthandler_stays(crash, tmp_path, option):
    setup = "if not faulthandler.is_enabled(): faulthandler.enable(open('faults', 'a'))"
    assert "decode_image" not in crash(option, setup)
    assert "in decode_image" in (tmp_path / "faults").read_text()


def test_a_native_signal_handler_stays(crash):
    log = crash("--processes=1", "c = ctypes.CDLL(None); c.signal(signal.SIGSEGV, c._exit)")
    assert "exited with status 11" in log
    assert "decode_image" not in log
