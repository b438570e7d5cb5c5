"""Passes a child's record to a log handler of the parent.

The child waits until the parent has emitted the record, so that no kill can lose it.
"""

from __future__ import annotations

import itertools
import json
import logging
import os
import threading
from collections.abc import Mapping
from contextlib import closing, suppress
from typing import Any

from ..._loggers import reporting_errors
from .._runtime._interruption import uninterrupted
from ._channel import Channel

_SCALARS = frozenset({str, int, float, bool, type(None)})


def serve_logs(channel: Channel, handlers: Mapping[int, logging.Handler]) -> None:
    """Emit a child's records in the parent, until the child has ended."""
    with closing(channel), suppress(EOFError, OSError):
        while True:
            number, key, fields, line = channel.receive()
            # `makeLogRecord` would run the application's record factory a second time.
            record = logging.LogRecord("", 0, "", 0, "", (), None)
            vars(record).update(fields)
            with reporting_errors(record.name):
                if line is None:
                    handlers[key].handle(record)
                else:
                    _write(handlers[key], record, line)
            channel.send(number)


class FinishedLine(logging.Formatter):
    """Replaces a log handler's formatter for a record that the child has formatted."""

    def __init__(self, line: str, fields: object, replaced: logging.Formatter | None) -> None:
        self.line, self.fields, self.replaced = line, fields, replaced

    def format(self, record: logging.LogRecord) -> str:
        if vars(record) == self.fields:
            return self.line
        # The `emit` or `prepare` of a subclass has changed the record, perhaps to mask it.
        return (self.replaced or logging.Formatter()).format(record)


def _write(handler: logging.Handler, record: logging.LogRecord, line: str) -> None:
    handler.acquire()  # other threads must not emit with this formatter
    formatter = handler.formatter
    try:
        handler.setFormatter(FinishedLine(line, vars(record).copy(), formatter))
        handler.emit(record)
    finally:
        handler.setFormatter(formatter)
        handler.release()


class Sender:
    """The child's end of the channel. Any thread can use it."""

    def __init__(self, channel: Channel) -> None:
        self.pid = os.getpid()
        self._channel, self._lock, self._numbers = channel, threading.RLock(), itertools.count()
        self._unsent: list[tuple[object, ...]] = []

    def send(self, *message: object) -> None:
        """Send a record, and wait until the parent has emitted it or has ended."""
        with uninterrupted, self._lock, suppress(EOFError, OSError):
            self._unsent.append(message)
            if len(self._unsent) > 1:
                return  # a signal handler or a finalizer has interrupted the loop below
            try:
                for one in self._unsent:
                    self._channel.send(number := next(self._numbers), *one)
                    # A signal handler's exception may have left an earlier answer unread.
                    while self._channel.receive() != (number,):
                        pass
            finally:
                self._unsent.clear()


class Relay(logging.Handler):
    """Stands for a log handler of the parent. The child's `copy` of that filters and formats."""

    def __init__(
        self, sender: Sender, key: int, level: int, copy: logging.Handler | None, masks: list[str]
    ) -> None:
        super().__init__(level)
        self._sender, self._key, self._copy, self._masks = sender, key, copy, masks
        if copy:
            self.addFilter(copy)
            copy.close()  # it would keep a rotated file on the disk

    def emit(self, record: logging.LogRecord) -> None:
        with reporting_errors(record.name):
            if self._sender.pid == os.getpid():
                # A lifespan or a task may have given a formatter to either log handler.
                formats = self if self.formatter else self._copy
                line = formats.format(record) if formats else None
                self._sender.send(self._key, _fields(record), line)
            elif self._masks and not self._copy:  # a task's fork has no channel
                raise RuntimeError("a fork lacks the parent's log masks. Set up logging at import")
            elif fallback := self._copy or logging.lastResort:
                fallback.emit(record)


def _fields(record: logging.LogRecord) -> dict[str, Any]:
    """Return the record's attributes, with the exception and other objects as text."""
    fields, args = vars(record) | {"exc_info": None, "args": None}, record.args or ()
    if record.exc_info and not record.exc_text:
        fields["exc_text"] = logging.Formatter().formatException(record.exc_info)
    # A filter may mask the arguments, and structlog passes a dictionary to its formatter.
    is_plain = type(record) is logging.LogRecord and isinstance(record.msg, str | dict)
    if not (is_plain and isinstance(args, tuple) and _SCALARS.issuperset(map(type, args))):
        fields["msg"], args = record.getMessage(), ()
    return {_json_value(name): _json_value(one) for name, one in fields.items()} | {"args": args}


def _json_value(value: object) -> Any:
    if type(value) in _SCALARS:
        return value
    try:
        return json.loads(json.dumps(value, default=str, skipkeys=True))
    except Exception:  # the value is cyclic or has no text
        return f"<{type(value).__name__}>"
