"""Finds the default connections of a running job, and rolls them back when it ends."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Hashable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any

from .._db._caller_transaction import Current, is_async_conn, is_open, transaction_owner
from ..client._internal import running_loop
from ..worker import Lost, RunningJob
from ..worker._internal import log, resolved, run_blocking
from ..worker._job._held_job import HeldJob, context_of
from ._bridge import run_in_loop, run_in_thread

_running: set[Uses] = set()
_warned: list[Current] = []


@dataclass(slots=True, eq=False)
class Use:
    """A session or connection, or the scope of a session that does not exist yet."""

    owner: Any
    loop: object
    """The event loop in which it was found, or None."""
    is_tests: bool = False
    """Whether a test had its transaction open when the job began."""


class Uses:
    """The default connections of one attempt. Each of its threads and coroutines can have one."""

    def __init__(self, job: HeldJob, current: Current) -> None:
        self.job, self._current = job, current
        self.found: dict[Hashable, Use] = {}
        self.in_task = False
        """Whether the task is running. Its thread can outlast the handler."""
        self.is_aborted = False
        """Whether the task has left a failed transaction, which may have written."""
        _running.add(self)
        if (use := self.find()) and context_of(job).is_test:
            use.is_tests = is_open(use.owner)

    def find(self) -> Use | None:
        """Record the default connection of this thread or context, if it has one."""
        try:
            conn: Any = self._current()
            registry = conn.registry if hasattr(conn, "session_factory") else None
            if registry is not None and hasattr(registry, "scopefunc"):
                # Such a registry would keep a session for each job that never uses one.
                return self.add(conn() if registry.has() else None, (conn, registry.scopefunc()))
            return None if conn is None else self.add(transaction_owner(conn))
        except Exception:  # Flask, for example, has no session outside an application context
            return None

    def add(self, owner: Any, key: Hashable = None) -> Use:
        for use in list(self.found.values()):
            if use.owner is owner and owner is not None:
                break
        else:
            use = Use(owner, running_loop())
        if key or use not in list(self.found.values()):
            self.found[key or id(owner)] = use
        return use

    def is_exclusive(self, use: Use) -> bool:
        """Return whether the connection has an open transaction that no other job is using."""
        if not is_open(use.owner):
            return False
        for other in _running.copy() - {self}:
            for key, one in list(other.found.items()):
                # After its task, a job's scope may have ended, and a new one may have the same key.
                if one.owner is use.owner or (other.in_task and self.found.get(key) is use):
                    _warn_once(self._current)
                    return False
        return True

    async def roll_back(self, use: Use) -> None:
        if self.is_exclusive(use):
            with suppress(Exception):  # a closed connection rolls back by itself
                await self.at_owner(use, partial(end_transaction, use.owner, "rollback"))

    async def at_owner(self, use: Use, function: Callable[[], Awaitable[Any]]) -> Any:
        """Call a function from the handler, in the event loop only if the connection is its own."""
        if use.loop is not None and use.loop is running_loop():
            return await function()
        in_loop = use.loop is not None or is_async_conn(use.owner)
        if isinstance(self.job, RunningJob):
            if in_loop and (running_loop() is None or is_async_conn(use.owner)):
                # A job that is lost must also roll back, so this passes a flag that is never set.
                return run_in_loop(function(), Lost(), lambda: True)
        elif not in_loop and running_loop() is not None:
            return await run_in_thread(lambda: run_blocking(function()))  # type: ignore[arg-type]
        return await function()

    async def end(self) -> None:
        """Roll back what is open, because it holds locks and the next job could commit it."""
        self.find()
        for use in () if self.in_task else list(self.found.values()):
            if not use.is_tests:
                await self.roll_back(use)

    def close(self) -> None:
        _running.discard(self)
        self.found = {}  # the job's state refers to this object, and would keep the sessions


async def end_transaction(owner: Any, verb: str) -> None:
    """Commit or roll back. asyncpg has no methods for this."""
    await resolved(getattr(owner, verb)() if hasattr(owner, verb) else owner.execute(verb))


def _warn_once(current: Current) -> None:
    if current in _warned:
        return
    _warned.append(current)
    log.warning(
        "running jobs share a default connection, so the worker does not roll it back, and one job"
        " can commit the writes of another; give each thread or coroutine its own session"
    )
