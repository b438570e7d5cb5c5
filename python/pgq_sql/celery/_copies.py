"""Gives each job that runs in a thread its own task objects, as Celery's processes do.

A copy serves one job at a time and is then reused, so that a connection or a model that a task
caches on `self` is not created again for every job. Such an object may work only in the thread that
has created it, so only the jobs of one thread use a copy.
"""

from __future__ import annotations

from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import Context, ContextVar
from threading import Thread, current_thread
from types import MethodType
from typing import TYPE_CHECKING, Any, NamedTuple, Self
from weakref import WeakKeyDictionary

_CONTAINERS = list, dict, set, deque, defaultdict, OrderedDict, Counter
"""The types of the attributes that are copied too, because a job may fill them in place."""


class _InUse(NamedTuple):
    task: CopiedForJobs
    returns_to: list[CopiedForJobs]


_in_use: ContextVar[dict[int, _InUse] | None] = ContextVar(__name__, default=None)
"""The copies that the current job uses, by the identity of their originals."""
_job_thread: ContextVar[Thread] = ContextVar(f"{__name__}.thread")
"""The current job's thread. Another thread that has the job's context uses the same copies."""


@contextmanager
def own_copies() -> Iterator[None]:
    """Within this block, each task stands for a copy that no other job uses."""
    in_use: dict[int, _InUse] = {}
    token, thread_token = _in_use.set(in_use), _job_thread.set(current_thread())
    try:
        yield
    finally:
        _in_use.reset(token)
        _job_thread.reset(thread_token)
        while in_use:
            _, (task, idle) = in_use.popitem()
            idle.append(task)


class CopiedForJobs:
    """Forwards a job's use of the object to a copy. A job may name a task without using `self`."""

    _idle: WeakKeyDictionary[Thread, list[CopiedForJobs]] | None
    """The copies that no job uses, by their threads. None in a copy."""

    def __new__(cls, *_args: object, **_kwargs: object) -> Self:
        task = super().__new__(cls)
        object.__setattr__(task, "_idle", WeakKeyDictionary())
        if (in_use := _in_use.get()) is not None:
            # A job that imports a module of tasks must set up the originals.
            in_use[id(task)] = _InUse(task, [])
        return task

    def _copy(self) -> Self:
        """Return a copy of the original, without calling `__init__` again."""
        # copy.copy would call the application's own `__getattr__` on the empty object.
        twin = object.__new__(type(self))
        state: Any = object.__getstate__(self)
        values, slots = state if isinstance(state, tuple) else (state, {})
        copies: dict[int, Any] = {}
        for name, value in {**values, **slots, "_idle": None}.items():
            own = _with_own_containers(value, copies)
            if type(value) is MethodType and value.__self__ is self:
                # A thread that the task starts finds the copy only through `self`.
                own = MethodType(value.__func__, twin)
            if name in slots:
                object.__setattr__(twin, name, own)
            else:
                vars(twin)[name] = own
        return twin

    if not TYPE_CHECKING:

        def __getattribute__(self, name):
            return object.__getattribute__(_for_this_job(self), name)

        def __setattr__(self, name, value):
            object.__setattr__(task := _for_this_job(self), name, value)
            _drop_copies(task)

        def __delattr__(self, name):
            object.__delattr__(task := _for_this_job(self), name)
            _drop_copies(task)


def _with_own_containers(value: Any, copies: dict[int, Any]) -> Any:
    """Copy nested containers, but not other objects, such as a connection, as `deepcopy` would."""
    if type(value) not in _CONTAINERS:
        return value
    if id(value) not in copies:  # a container may occur twice, or in itself
        own = copies[id(value)] = value.copy()
        if not isinstance(own, set):
            for key, item in list(own.items() if isinstance(own, dict) else enumerate(own)):
                own[key] = _with_own_containers(item, copies)
    return copies[id(value)]


def _idle_copies(task: CopiedForJobs) -> Any:
    return object.__getattribute__(task, "_idle")


def _for_this_job(task: CopiedForJobs) -> CopiedForJobs:
    if (in_use := _in_use.get()) is None or (by_thread := _idle_copies(task)) is None:
        return task
    if id(task) not in in_use:
        idle = by_thread.setdefault(_job_thread.get(), [])
        try:
            twin = idle.pop()
        except IndexError:
            # In the job's context, reading the original would lead here again.
            twin = Context().run(type(task)._copy, task)
        in_use[id(task)] = _InUse(twin, idle)
    return in_use[id(task)].task


def _drop_copies(task: CopiedForJobs) -> None:
    """Let later jobs see a change of an original. Copies in use return to the discarded list."""
    if _idle_copies(task) is not None:
        object.__setattr__(task, "_idle", WeakKeyDictionary())
