"""Divides the logging of a child's records between the child and its parent.

The child imports the application, so it has its own copy of each log handler that is set up at
import. Such a copy filters and formats in the context of the job. If the log handler only writes
the text, the parent's original does that, because processes cannot share a rotating file or a queue
in memory. The log handlers that only the parent has receive a copy of the record.
"""

from __future__ import annotations

import inspect
import json
import logging
import os
import re
from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

from .._handlers._traceback import is_library

SCALARS = (str, int, float, bool, type(None))


class LoggerSettings(NamedTuple):
    """The configuration of one of the parent's loggers."""

    level: int
    propagate: bool
    disabled: bool
    handlers: list[tuple[str, int]]
    """The signature and level of each log handler."""


def log_settings() -> dict[str, LoggerSettings]:
    """Return the configuration of this process's loggers."""
    return {
        logger.name: LoggerSettings(
            logger.level,
            logger.propagate,
            logger.disabled,
            [(_signature(handler), handler.level) for handler in logger.handlers],
        )
        for logger in _loggers()
    }


def forward_logs(settings: Mapping[str, LoggerSettings], send: Callable[[str], None]) -> None:
    """Apply the parent's configuration in a child, and send each record to the parent."""
    forwarder = _Forwarder(send)
    for name, one in settings.items():
        forwarder.configure(logging.getLogger(name), one)
    # With a log handler on the root, logging.info() and its siblings do not add one for stderr.
    logging.root.addHandler(logging.NullHandler())
    logging.lastResort = logging.NullHandler()
    # A log handler would miss the records of the loggers that do not propagate.
    logging.Logger.callHandlers = lambda self, record: forwarder.handle(self, record)  # type: ignore[method-assign]
    os.register_at_fork(after_in_child=forwarder.disconnect)


def handle_forwarded(text: str) -> None:
    """Do in the parent what the child has left to do for a record."""
    values, filters, handled, has_integration = json.loads(text)
    record = logging.makeLogRecord(values)
    if record.args:
        record.args = tuple(record.args)
    logger = logging.getLogger(record.name)
    remaining = logging.Filterer()
    for one in logger.filters:
        # Several filters may have one name, and those that were added at import come first.
        if (name := _name(one)) in filters:
            filters.remove(name)
        else:
            remaining.filters.append(one)
    if (accepted := _filter(remaining, record)) is None:
        return
    record = accepted
    handlers = [(one.name, handler) for one in _chain(logger) for handler in one.handlers]
    if not handlers and logging.lastResort:
        handlers = [("", logging.lastResort)]
    for name, handler in handlers:
        try:
            if not (texts := handled.get(f"{name} {_signature(handler)}")):
                if record.levelno >= handler.level:
                    handler.handle(record)
            elif (line := texts.pop(0)) is not None:
                # A remaining filter may have changed the record, for example to remove a secret.
                _write(handler, record, handler.format(record) if remaining.filters else line)
        except Exception:
            handler.handleError(record)
    if not has_integration:
        # Let an integration that only this process has see the record.
        detached = logging.Logger(record.name)
        detached.addHandler(logging.NullHandler())
        detached.callHandlers(record)


class _Forwarder:
    """Replaces `Logger.callHandlers` in a child."""

    def __init__(self, send: Callable[[str], None]) -> None:
        self._send = send
        self._call_handlers = logging.Logger.callHandlers
        self._last_resort = logging.lastResort
        # Error trackers such as Sentry's replace this method too.
        self._has_integration = self._call_handlers.__module__ != "logging"
        # The log handlers that both processes have, by logger: key, log handler, `_writes_text`.
        self._shared: dict[logging.Logger, list[tuple[str, logging.Handler, bool]]] = {}

    def configure(self, logger: logging.Logger, settings: LoggerSettings) -> None:
        """Leave on the logger only the log handlers that run entirely in this process."""
        logger.setLevel(settings.level)
        logger.propagate, logger.disabled = settings.propagate, settings.disabled
        unmatched, shared = list(settings.handlers), []
        for handler in logger.handlers:
            signature = _signature(handler)
            # Without a match, the parent has removed or changed the log handler since the import.
            if match := next((one for one in unmatched if one[0] == signature), None):
                unmatched.remove(match)
                handler.setLevel(match[1])
                shared.append((f"{logger.name} {signature}", handler, _writes_text(handler)))
        self._shared[logger] = shared
        logger.handlers = [handler for _, handler, writes_text in shared if not writes_text]

    def handle(self, logger: logging.Logger, record: logging.LogRecord) -> None:
        """Pass a record to this process's log handlers, and then to the parent."""
        handled: dict[str, list[str | None]] = {}
        for one in _chain(logger):
            for key, handler, writes_text in self._shared.get(one, ()):
                text = _format(handler, record) if writes_text else None
                handled.setdefault(key, []).append(text)
        self._call_handlers(logger, record)
        try:
            filters = list(map(_name, logger.filters))
            message = [_values(record), filters, handled, self._has_integration]
            self._send(json.dumps(message, default=str, skipkeys=True))
        except Exception:
            logging.NullHandler().handleError(record)

    def disconnect(self) -> None:
        """Log without the parent, to which a forked process has no connection."""
        logging.Logger.callHandlers = self._call_handlers  # type: ignore[method-assign]
        logging.lastResort = self._last_resort
        for logger, shared in self._shared.items():
            logger.handlers = [handler for _, handler, _ in shared]
        logging.basicConfig()


def _writes_text(handler: logging.Handler) -> bool:
    """Return whether the log handler needs no more of a record than the parent receives.

    A library's log handler may read the exception or the context, as those of OpenTelemetry do.
    """
    emit = type(handler).emit
    if emit.__module__ in ("logging", "logging.handlers"):
        return not isinstance(handler, logging.NullHandler)
    code = getattr(inspect.unwrap(emit), "__code__", None)
    return handler.formatter is not None and code is not None and not is_library(code.co_filename)


def _signature(handler: logging.Handler) -> str:
    """Identify a log handler across processes. Digits may be a process id or a time."""
    target = getattr(handler, "baseFilename", None)
    target = target or getattr(getattr(handler, "stream", None), "name", None)
    formatter = handler.formatter
    parts = (_name(handler), handler.name, target, _name(formatter), getattr(formatter, "_fmt", ""))
    return re.sub(r"\d+", "0", repr((*parts, *map(_name, handler.filters))))


def _name(value: object) -> str:
    # The module would differ: a child imports the main module under another name.
    return str(getattr(value, "__qualname__", type(value).__qualname__))


def _filter(filterer: logging.Filterer, record: logging.LogRecord) -> logging.LogRecord | None:
    # Since Python 3.12, a filter can return another record.
    result: object = filterer.filter(record)
    return result if isinstance(result, logging.LogRecord) else record if result else None


def _format(handler: logging.Handler, record: logging.LogRecord) -> str | None:
    if record.levelno < handler.level or (accepted := _filter(handler, record)) is None:
        return None
    try:
        return handler.format(accepted)
    except Exception:
        handler.handleError(record)
        return None


def _write(handler: logging.Handler, record: logging.LogRecord, text: str) -> None:
    """Emit a record that is already formatted. The lock keeps other threads from using the text."""
    handler.acquire()
    try:
        vars(handler)["format"] = lambda _: text
        handler.emit(record)
    finally:
        vars(handler).pop("format", None)
        handler.release()


def _values(record: logging.LogRecord) -> dict[str, Any]:
    """Return the record's attributes, with the exception and any other objects as text."""
    values = {**vars(record), "exc_info": None, "message": record.getMessage()}
    if record.exc_info and not record.exc_text:
        values["exc_text"] = logging.Formatter().formatException(record.exc_info)
    # structlog passes a dictionary to its formatter, and error trackers group by the template.
    args = record.args or ()
    is_plain = isinstance(args, tuple) and all(type(one) in SCALARS for one in args)
    if not (is_plain and isinstance(record.msg, str | dict)):
        values |= {"msg": values["message"], "args": None}
    return values


def _chain(logger: logging.Logger) -> Iterator[logging.Logger]:
    """Yield the logger and the ancestors to which it propagates."""
    yield logger
    if logger.propagate and logger.parent:
        yield from _chain(logger.parent)


def _loggers() -> list[logging.Logger]:
    named = logging.root.manager.loggerDict.copy().values()
    return [logging.root, *(one for one in named if isinstance(one, logging.Logger))]
