"""Calls a function in a forked child."""

import os
import signal
import traceback
import warnings

import pytest

needs_fork = pytest.mark.skipif(not hasattr(os, "fork"), reason="needs fork")


def fork(function):
    """Call `function` in a child, and return the child's pid."""
    # Python 3.12 and later warn about forking while other threads run.
    with warnings.catch_warnings(action="ignore"):
        if pid := os.fork():
            return pid
    try:
        signal.signal(signal.SIGALRM, signal.SIG_DFL)
        signal.alarm(60)
        function()
    except BaseException:
        traceback.print_exc()
        os._exit(1)
    os._exit(0)


def exit_code(function):
    return os.waitstatus_to_exitcode(os.waitpid(fork(function), 0)[1])
