"""Makes a process write its stack when it crashes, as in a segmentation fault."""

from __future__ import annotations

import faulthandler
import os
import signal

STDERR = 2


def dump_stack_on_crash(descriptor: int = STDERR) -> None:
    """Enable `faulthandler`, unless the application has its own handling of crashes.

    Call this after the application has been imported.
    """
    # On Windows, faulthandler also prints the exceptions that native code goes on to handle.
    if os.name == "posix" and not faulthandler.is_enabled() and not _may_have_handler():
        faulthandler.enable(descriptor, all_threads=False)


def _may_have_handler() -> bool:
    """Return whether the process may survive a signal that `faulthandler` reports as fatal.

    A Java or Go runtime handles SIGSEGV, and some applications stop gracefully at SIGABRT.
    """
    try:
        import ctypes

        # `signal.getsignal` does not know the handlers that native code has installed.
        prototype = ctypes.PYFUNCTYPE(ctypes.c_void_p, ctypes.c_int)
        get_handler = prototype(("PyOS_getsig", ctypes.pythonapi))
    except (ImportError, AttributeError):  # this build of Python cannot call its own C API
        return True
    fatal = signal.SIGSEGV, signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL
    return any(get_handler(number) is not None for number in fatal)
