"""Records the failures of steps that a handler has caught, so that a replay raises them again.

A record is an ordinary step with a derived name, so it is stored, exported and deleted with the
job. Steps cannot be deleted, so a second record withdraws the first.
"""

from __future__ import annotations

import asyncio
import hashlib
import itertools
import threading
from collections.abc import Iterator
from contextlib import suppress
from enum import Enum
from types import SimpleNamespace
from typing import Any, TypeVar

from ..._db import _json
from .._job._outcomes import DeadLetter, Retry, Snooze, members
from ._state import RaisedError, StepState

T = TypeVar("T")

MAX_PREFIX_BYTES = 150
MAX_TEXT = 1000
MAX_ITEMS = 20
"""The number of arguments, attributes or members of an exception that are stored."""


def record_name(step: str, number: int, *, withdrawn: bool = False) -> str:
    """Return the name of the record for a step's failure. The first has the number 1."""
    encoded = step.encode()
    if len(encoded) > MAX_PREFIX_BYTES:
        digest = hashlib.sha256(encoded).hexdigest()[:16]
        step = f"{encoded[:MAX_PREFIX_BYTES].decode(errors='ignore')} {digest}"
    return f"{step} (failure {number}{', retried' if withdrawn else ''})"


def next_number(state: StepState, step: str) -> int:
    """Return the number of the step's next failure, after those of this run and withdrawn ones."""
    assert state.stored is not None
    numbers = [one.number for one in state.failures if one.step == step]
    later = itertools.count(max(numbers, default=0) + 1)
    return next(n for n in later if record_name(step, n, withdrawn=True) not in state.stored)


def uncaught(state: StepState, error: BaseException) -> list[RaisedError]:
    """Return the recorded failures that have ended the handler, whose steps must be retried.

    An unrelated error in an `except` block does not count, because its branch may have had effects.
    """
    found: dict[int, BaseException] = {}
    unread = [error]
    while unread:
        one = unread.pop()
        if id(one) not in found:
            found[id(one)] = one
            unread += members(one)
            if one.__cause__ is not None:
                unread.append(one.__cause__)
            if isinstance(one, AttributeError):
                unread += _incomplete_replays(state, one)
            if isinstance(one, Retry | Snooze | DeadLetter) and one.__context__ is not None:
                unread.append(one.__context__)
    # Task groups and `except*` wrap and split a group, so only its members keep their identity.
    ending = [
        failure
        for failure in state.failures
        if failure.is_stored and any(id(one) in found for one in members(failure.error))
    ]
    return ending + _beside(state, ending)


def _beside(state: StepState, ending: list[RaisedError]) -> list[RaisedError]:
    """Return the other recorded failures of the concurrent steps among which `ending` have failed.

    A pool begins its next step after a failure that the handler has not seen, so these records do
    not show that it has caught them. A failure stays if the handler's own thread or task, or an
    `except` block, has gone on to a step.
    """
    own = current_branch()
    began = [one.began for one in ending if one.branch is not own]
    if not began or len(set(state.branches) - {own}) < 2:
        return []
    return [
        one
        for one in state.failures
        if one.is_stored
        and one not in ending
        and not one.is_handled
        and one.failed >= min(began)
        and own not in (one.branch, *state.branches[one.failed :])
        # A task ends with an exception that it does not catch, whereas a pool's thread goes on.
        and not (
            isinstance(one.branch, asyncio.Task) and one.branch in state.branches[one.failed :]
        )
    ]


def current_branch() -> object:
    """Return the running asyncio task, or else the thread."""
    with suppress(RuntimeError):
        return asyncio.current_task() or threading.current_thread()
    return threading.current_thread()


def is_faithful(error: Exception, text: str) -> bool:
    """Return whether a replay of this record raises an exception that equals `error`."""
    try:
        return _facts(decode(text)) == _facts(error)
    except Exception:  # comparing the application's values may raise
        return False


def _facts(error: BaseException) -> tuple[object, ...]:
    attributes = {name: value for name, value in vars(error).items() if name != "__notes__"}
    if isinstance(error, ExceptionGroup):
        return type(error), error.message, [_facts(one) for one in error.exceptions], attributes
    return type(error), str(error), error.args, attributes


def _incomplete_replays(state: StepState, error: AttributeError) -> list[BaseException]:
    """Return the replayed exceptions that lack this attribute, if a retry of their steps is safe.

    After a later step has been saved, a retry might repeat that step's effect in another branch.
    """
    assert state.stored is not None
    if state.has_saved:
        return []
    steps = [name for name, one in state.stored.items() if one.kind == "step"]
    return [
        failure.error
        for failure in state.failures
        if steps[-1:] == [record_name(failure.step, failure.number)]
        and (failure.error is error.obj or failure.error is error.__context__)
    ]


def encode(error: Exception) -> str:
    """Return the record of an exception as JSON text."""
    try:
        return _json.dumps(_describe(error, depth=3))
    except Exception:  # the exception's methods may raise, and its text may not be storable
        return _json.dumps({"classes": _classes_of(error), "args": []})


def decode(text: str) -> Exception:
    """Return an exception of the recorded class, or of its nearest base class that is loaded."""
    error = _restore(_json.loads(text), {_path(kind): kind for kind in _loaded(Exception)})
    # `add_note` would first read the attribute, and the class may have a `__getattr__` that fails.
    vars(error)["__notes__"] = ["The step failed in an earlier run, and was not called again."]
    return error


def _describe(error: BaseException, depth: int) -> dict[str, Any]:
    record: dict[str, Any] = {"classes": _classes_of(error), "args": [str(error)[:MAX_TEXT]]}
    if isinstance(error, ExceptionGroup) and depth:
        record["args"] = [error.message[:MAX_TEXT]]
        record["members"] = [_describe(one, depth - 1) for one in error.exceptions[:MAX_ITEMS]]
    elif len(error.args) <= MAX_ITEMS and all(map(_is_plain, error.args)):
        record["args"] = list(error.args)
    attributes = dict(itertools.islice(vars(error).items(), MAX_ITEMS))
    if isinstance(error, OSError) and error.filename is not None:
        attributes["filename"] = error.filename
    record["attributes"], record["objects"], record["enums"] = {}, {}, {}
    for name, value in attributes.items():
        record["attributes"][name] = value if _is_plain(value) else None
        if isinstance(value, Enum):
            record["enums"][name] = [_path(type(value)), value.name]
        elif not _is_plain(value) and (numbers := _numbers_in(value)):
            record["objects"][name] = numbers
    return record


def _numbers_in(value: object) -> dict[str, object]:
    """Return attributes such as the status of a response. Its other values may be credentials."""
    inner = getattr(value, "__dict__", {}).items()
    numbers = (pair for pair in inner if type(pair[1]) in (int, float, bool) and _is_plain(pair[1]))
    return dict(itertools.islice(numbers, MAX_ITEMS))


def _restore(record: Any, loaded: dict[str, type[Exception]]) -> Exception:
    arguments = list(record["args"])
    if "members" in record:
        arguments.append([_restore(one, loaded) for one in record["members"]])
    for path in record["classes"]:
        with suppress(Exception):
            # `__init__` may need other arguments than those that it has stored.
            error = loaded[path].__new__(loaded[path], *arguments)
            error.args = tuple(arguments)
            vars(error).update(record.get("attributes", {}))
            for name, numbers in record.get("objects", {}).items():
                vars(error)[name] = SimpleNamespace(**numbers)
            for name, (enum_path, member) in record.get("enums", {}).items():
                for kind in _loaded(Enum):
                    if _path(kind) == enum_path and member in kind.__members__:
                        vars(error)[name] = kind[member]
            if isinstance(error, OSError) and vars(error).get("filename") is not None:
                error.filename = vars(error)["filename"]
            return error
    return Exception(*arguments)


def _classes_of(error: BaseException) -> list[str]:
    return [_path(kind) for kind in type(error).__mro__ if issubclass(kind, Exception)]


def _path(kind: type) -> str:
    # A replay reads every loaded class, so it must not run the code of their metaclasses.
    module = vars(type)["__dict__"].__get__(kind).get("__module__", "builtins")
    name = vars(type)["__qualname__"].__get__(kind)
    # A child process imports the main module under another name.
    module = module.replace("__mp_main__", "__main__") if type(module) is str else ""
    return ".".join((module, name))  # an f-string would call the name's `__format__`


def _loaded(kind: type[T]) -> Iterator[type[T]]:
    yield kind
    for subclass in type.__subclasses__(kind):
        yield from _loaded(subclass)


def _is_plain(value: object) -> bool:
    """Return whether the value is a short JSON value."""
    try:
        return len(_json.dumps(value)) <= MAX_TEXT
    except (ValueError, TypeError, RecursionError):
        return False
