"""Calls a function in a forked child."""

import ctypes
import os
import signal
import sys
import time
import traceback
import warnings

import pytest

needs_fork = pytest.mark.skipif(not hasattr(os, "fork"), reason="needs fork")


def fork_without_hooks():
    """Fork in C, as uWSGI does by default."""
    # A thread that is waiting for the GIL would leave a request that nobody in the child answers.
    interval = sys.getswitchinterval()
    sys.setswitchinterval(1000)
    time.sleep(0.05)
    if pid := ctypes.PyDLL(None).fork():
        sys.setswitchinterval(interval)
    return pid


def fork_with_child_hooks():
    """Fork as uWSGI does with --py-call-osafterfork."""
    if (pid := fork_without_hooks()) == 0:
        ctypes.pythonapi.PyOS_AfterFork_Child()
    return pid


def fork(function, how=None):
    """Call `function` in a child, and return the child's pid."""
    # Python 3.12 and later warn about forking while other threads run.
    with warnings.catch_warnings(action="ignore"):
        if pid := (how or os.fork)():
            return pid
    try:
        signal.signal(signal.SIGALRM, signal.SIG_DFL)
        signal.alarm(60)
        function()
    except BaseException:
        traceback.print_exc()
        os._exit(1)
    os._exit(0)


def exit_code(function, how=None):
    return os.waitstatus_to_exitcode(os.waitpid(fork(function, how), 0)[1])
