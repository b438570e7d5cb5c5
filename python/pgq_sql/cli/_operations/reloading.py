"""`pgq worker --reload`: runs the command in another process, and restarts it after changes."""

import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from importlib.machinery import PathFinder
from importlib.util import cache_from_source, find_spec
from pathlib import Path

from ...worker._internal import SETTINGS_VARIABLE, handle_signals
from .._host import ALIAS, command_name, current_host
from .._output.messages import FAILED, fail, print_note
from .._output.values import single_line

SUPERVISOR = "_PGQ_RELOAD_SUPERVISOR"
"""The variable that gives a restarted command the process id of its supervisor."""
CHECK_INTERVAL = 0.1


def follow_supervisor() -> bool:
    """Return whether `supervise` has started this process. If so, stop when the supervisor ends."""
    if (pid := os.environ.pop(SUPERVISOR, None)) is None:
        return False

    def follow() -> None:
        while str(os.getppid()) == pid:
            time.sleep(CHECK_INTERVAL)
        os.kill(os.getpid(), signal.SIGTERM)

    threading.Thread(target=follow, name="pgq-reload", daemon=True).start()
    return True


def supervise(references: Iterable[str]) -> int:
    """Run this command line until a stop signal, and return the exit status."""
    if os.name != "posix":
        fail("--reload requires a POSIX system, such as Linux or macOS", FAILED)
    if host := current_host.get():
        arguments, modules = sys.orig_argv[1:], host.modules
    else:
        # The hints of `python -m pgq_sql` would name `pgq` instead of the alias.
        program = [sys.argv[0]] if command_name() == ALIAS else ["-m", "pgq_sql"]
        arguments = [*program, *sys.argv[1:]]
        modules = os.environ.get(SETTINGS_VARIABLE, "").split()
    supervisor = _Supervisor([sys.executable, *arguments])
    with handle_signals(supervisor.stop):
        try:
            # The first worker starts when the watch is active, so that no change is missed.
            for paths in _changes(_folders([*references, *modules])):
                if not supervisor.step(paths):
                    break
        except OSError as error:
            fail(f"--reload failed: {error}", FAILED)
        finally:
            status = supervisor.close()
    return status


class _Supervisor:
    def __init__(self, command: list[str]) -> None:
        self._command = command
        self._worker: subprocess.Popen[bytes] | None = None
        self._start_due = True
        self._signalled = self._stopping = False

    def stop(self) -> None:
        """Handle a signal. The worker drains after the first, and stops at once after the next."""
        if self._worker and (self._stopping or not self._signalled):
            self._signalled = True
            self._worker.terminate()
        self._stopping = True

    def step(self, changed: list[Path]) -> bool:
        """Restart the worker if files have changed. Return False after a stop signal."""
        if self._stopping:
            return False
        if changed:
            more = f" and {len(changed) - 1} more" if len(changed) > 1 else ""
            print_note(f"pgq: {single_line(os.path.relpath(changed[0]))}{more} changed; restarting")
            self._start_due = True
            self._drain()
        for path in changed:
            # Python would not notice a change of the same size within the same second.
            with suppress(OSError):
                Path(cache_from_source(str(path))).unlink()
        if self._worker and (status := self._worker.poll()) is not None:
            self._worker = None
            if not self._start_due:
                print_note(f"pgq: the worker exited with status {status}; waiting for a change")
        if self._start_due and not self._worker:
            self._start_due = self._signalled = False
            self._worker = subprocess.Popen(  # noqa: S603
                self._command,
                env=os.environ | {SUPERVISOR: str(os.getpid())},
                # Ctrl-C would otherwise reach the worker twice, which it treats as "stop now".
                start_new_session=True,
            )
        return True

    def close(self) -> int:
        """Wait for the worker to drain, and return its exit status."""
        if not self._worker:
            return 0
        self._drain()
        while self._worker.poll() is None:
            time.sleep(CHECK_INTERVAL)
        # SIGTERM ends a worker that is still importing the application.
        status = self._worker.returncode
        return 0 if status == -signal.SIGTERM else FAILED if status < 0 else status

    def _drain(self) -> None:
        if self._worker and not self._signalled:
            self._signalled = True
            self._worker.terminate()


def _folders(references: Iterable[str]) -> set[str]:
    """Return the current directory, and the application's packages that are outside it."""
    found = {str(here := Path.cwd())}
    for reference in references:
        name = reference.partition(":")[0].partition(".")[0]
        with suppress(ImportError, ValueError):
            if not PathFinder.find_spec(name, [str(here)]) and (spec := find_spec(name)):
                found.update(spec.submodule_search_locations or ())
                if spec.has_location and spec.origin:
                    found.add(str(Path(spec.origin).parent))
    return found


def _changes(folders: Iterable[str]) -> Iterator[list[Path]]:
    """Yield the Python files that have changed, or an empty list after each `CHECK_INTERVAL`."""
    try:
        from watchfiles import PythonFilter, watch
    except ModuleNotFoundError:
        fail("--reload needs watchfiles: pip install 'pgq_sql[reload]'", FAILED)
    is_source = PythonFilter()
    # With a filter, `watch` would yield nothing while other files, such as logs, keep changing.
    for changes in watch(
        *folders,
        watch_filter=None,
        rust_timeout=int(CHECK_INTERVAL * 1000),
        yield_on_timeout=True,
        ignore_permission_denied=True,
    ):
        yield sorted({Path(path) for change, path in changes if is_source(change, path)})
