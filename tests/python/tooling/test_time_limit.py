"""A test that hangs fails, and the run continues."""

import os
import subprocess
import sys

from support.postgres.servers import ROOT
from support.worker.workers import PROGRAM_TIMEOUT

TESTS = """
import threading, pytest

hang = threading.Event().wait

@pytest.fixture
def hanging_teardown():
    yield
    hang()

@pytest.mark.timeout(0.5)
def test_hangs_three_times(hanging_teardown):
    try:
        hang()
    finally:
        hang()

def test_next():
    pass
"""


def test_this_test_has_a_limit(request):
    assert float(request.config.getini("timeout")) > 0
    assert request.config.pluginmanager.has_plugin("support.time_limit")


def test_a_hang_in_the_clean_up_is_interrupted_too(tmp_path):
    (tmp_path / "test_hangs.py").write_text(TESTS)
    finished = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "-p", "support.time_limit"],
        cwd=tmp_path,
        env=os.environ | {"PYTHONPATH": str(ROOT / "tests")},
        capture_output=True,
        text=True,
        timeout=PROGRAM_TIMEOUT,
    )
    assert "1 failed, 1 passed, 1 error" in finished.stdout
