"""Gets the stack of a child that cannot run Python code, because it crashes or holds the GIL.

`faulthandler` writes the stack to a file, which the parent reads after the child has ended.
"""

from __future__ import annotations

import faulthandler
import os
import re
import signal
from functools import partial

from .._host._crashes import dump_stack_on_crash
from .._job._location import Frame, describe_stack, is_ours

MAX_SIZE = 2**20
"""The number of bytes that the parent reads."""

_FRAME = re.compile(r'^  File "(.*)", line (\S+) in (.*)$', re.MULTILINE)
_ESCAPE = re.compile(r"\\(x[0-9a-f]{2}|u[0-9a-f]{4}|U000[0-9a-f]{5})")


def dump_signal() -> int:
    """Return a signal that ends a process at once, and that an application is unlikely to use."""
    return signal.SIGRTMIN + 14 if hasattr(signal, "SIGRTMIN") else signal.SIGVTALRM


def enable_dumps(descriptor: int) -> None:
    """Make a child write its stack to this file before a crash or `dump_signal` ends it."""
    dump_stack_on_crash(descriptor)
    # With `chain`, the signal's default action follows the dump. The handler may run in any thread.
    faulthandler.register(dump_signal(), descriptor, all_threads=True, chain=True)


def keep_from_subprocesses(descriptor: int) -> None:
    """Keep the processes that a child starts from writing their stacks to its file."""
    os.set_inheritable(descriptor, False)
    os.register_at_fork(after_in_child=partial(_discard_writes, descriptor, os.getpid()))


def _discard_writes(descriptor: int, owner: int) -> None:
    # In a fork of a fork, the number may belong to another file by now.
    if os.getppid() == owner:
        null = os.open(os.devnull, os.O_WRONLY)
        os.dup2(null, descriptor, inheritable=False)
        os.close(null)


def read_location(descriptor: int) -> str:
    """Describe where the handler was according to the file, or return "" if it has no stack."""
    text = os.pread(descriptor, MAX_SIZE, 0).decode("ascii", "replace")
    # Each thread has one paragraph, and the main thread comes last.
    stacks = [stack for part in text.split("\n\n") if (stack := _parse(part))]
    for stack in stacks:
        # Skip the application's own threads. The worker's idle threads have no location.
        may_run_handler = stack is stacks[-1] or any(map(is_ours, stack))
        if may_run_handler and (location := describe_stack(stack)):
            return location
    return ""


def _parse(text: str) -> list[Frame]:
    return [
        Frame(_unescaped(file), int(line) if line.isdigit() else 0, _unescaped(function))
        for file, line, function in _FRAME.findall(text)
    ]


def _unescaped(text: str) -> str:
    """Restore the characters outside ASCII, which `faulthandler` escapes."""
    return _ESCAPE.sub(lambda found: chr(int(found[1][1:], 16)), text)
