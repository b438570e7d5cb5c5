"""Keeps a worker from serving a queue that lacks a rate or a named limit of its declaration."""

from __future__ import annotations

import threading
from collections.abc import Callable, Collection, Mapping
from fnmatch import fnmatchcase
from typing import Any

from ..._sql_interface._options import UNLIMITED
from ...client._new_queues import declared_limit_names, given_settings
from ...errors import InvalidState, NotAllowed
from .._core._access import DatabaseAccess
from .._core._exchange import UNAVAILABLE
from .._job._consumers import is_pattern
from .._options import Options
from .._runtime._failures import new_thread
from .._runtime._log import log
from .._runtime._outage import one_line


class DeclaredLimits:
    """Checks the served queues at the worker's start, and then only those that have not passed.

    Other threads read the attributes, so each is replaced and never changed.
    """

    def __init__(
        self,
        access: DatabaseAccess,
        options: Options,
        served: Collection[str],
        wake: Callable[[], object],
    ) -> None:
        self._access, self._options, self._served, self._wake = access, options, list(served), wake
        self._closed = threading.Event()
        self._command = options.tasks.migrate_command if options.tasks else ""
        self._declared = {
            queue: limits
            for queue, settings in (options.tasks.queue_settings if options.tasks else {}).items()
            if (limits := _declared_in(settings)) and any(fnmatchcase(queue, one) for one in served)
        }
        self.unserved = frozenset(self._declared)
        """The queues that have not passed. A missing one may yet be created without its limits."""
        self.faults: Mapping[str, str] = {}
        """What is wrong with each of them. A missing queue that only a pattern matches is left out,
        because it may belong to another shard."""
        self.reported = self._served
        """The names and patterns of the queues that the worker serves."""

    def start(self, until_idle: bool) -> None:
        """Check the queues before the first claim, and go on in a thread if any has not passed."""
        if self.unserved:
            self._check(until_idle)
        if self.unserved:
            new_thread(self._repeat, "pgq-declared-limits", self._access.watchdog.fail).start()

    def close(self) -> None:
        """Stop checking."""
        self._closed.set()

    def _repeat(self) -> None:
        while self.unserved and not self._closed.wait(self._options.poll_interval.total_seconds()):
            try:
                self._check(must_pass=False)
            except UNAVAILABLE as error:
                log.debug("cannot check the declared limits: %s", one_line(error))
            except Exception as error:  # the worker's other queues must not suffer from it
                if not self._closed.is_set():
                    log.warning("cannot check the declared limits: %s", one_line(error))

    def _check(self, must_pass: bool) -> None:
        try:
            lacking = self._read_lacking()
        except NotAllowed as error:
            if must_pass:
                raise
            # The role may not claim either, and the worker waits for the privilege.
            faults = dict.fromkeys(self.unserved, f"its limits cannot be read: {one_line(error)}")
            self._update(self.unserved, faults, [])
            return
        faults = {queue: f"it lacks the declared {text}" for queue, text in lacking.items() if text}
        if must_pass and faults:
            raise InvalidState(
                "; ".join(f"queue {name} is not served: {faults[name]}" for name in sorted(faults)),
                hint=f"As a role with the admin capability, run: {self._command}",
            )
        missing = self.unserved - lacking.keys()
        unserved = missing.union(faults)
        faults |= dict.fromkeys(missing.intersection(self._served), "it does not exist")
        repair = f". As a role with the admin capability, run: {self._command}"
        self._update(unserved, faults, self._served_without(faults), repair)

    def _read_lacking(self) -> dict[str, str]:
        """Name what each of the unserved queues lacks, if it exists."""
        with self._access.session() as session:
            rows = session.call("get_queue_limits", queues=sorted(self.unserved))
        lacking = {}
        for queue, rate, group_rate, limits in rows:
            stored = {"rate_limit": rate, "group_rate_limit": group_rate, "limits": limits}
            has = {name for name in _RATES if stored[name] is not None} | _named(stored)
            lacking[queue] = ", ".join(sorted(self._declared[queue] - has))
        return lacking

    def _served_without(self, queues: Collection[str]) -> list[str]:
        """Leave out the queues. A pattern that matches one is replaced by its other matches."""
        covering = [one for one in self._served if any(fnmatchcase(name, one) for name in queues)]
        names = [one for one in self._served if one not in covering]
        if patterns := list(filter(is_pattern, covering)):
            with self._access.session() as session:
                names += [name for _, name, _ in session.call("poll_queues", queues=patterns)]
        return [name for name in dict.fromkeys(names) if name not in queues]

    def _update(
        self, unserved: frozenset[str], faults: dict[str, str], reported: list[str], hint: str = ""
    ) -> None:
        for queue, fault in sorted(faults.items() - self.faults.items()):
            log.error("queue %s: not served, because %s%s", queue, fault, hint)
        for queue in sorted(self.faults.keys() - unserved):
            log.info("queue %s: served, because it now has its declared limits", queue)
        self.unserved, self.faults, self.reported = unserved, faults, reported
        self._wake()


_RATES = ("rate_limit", "group_rate_limit")


def _declared_in(settings: Mapping[str, Any]) -> set[str]:
    """Return the words for the rates and the named limits of a declaration."""
    given = given_settings(settings)
    return {name for name in _RATES if given.get(name, UNLIMITED) != UNLIMITED} | _named(settings)


def _named(settings: Mapping[str, Any]) -> set[str]:
    return {f"limit {name}" for name in declared_limit_names(settings)}
