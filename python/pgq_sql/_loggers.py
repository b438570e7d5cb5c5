"""Keeps an exception in the application's logging code from reaching the package's own code.

Python passes the exception of a filter, a record factory or a log handler's `emit` to the caller.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any


class SafeLogger(logging.LoggerAdapter[logging.Logger]):
    """Prints such an exception instead of raising it."""

    def log(self, level: int, msg: object, *args: object, **options: Any) -> None:
        try:
            self.logger.log(level, msg, *args, stacklevel=2, **options)
        except Exception:
            _report_error(self.logger.name)


def safe_logger(name: str) -> SafeLogger:
    """Return a `SafeLogger` for the logger of this name."""
    return SafeLogger(logging.getLogger(name))


@contextmanager
def reporting_errors(logger_name: str) -> Iterator[None]:
    """Print the block's exception to stderr, as the log handlers of the standard library do."""
    try:
        yield
    except Exception:
        _report_error(logger_name)


def _report_error(name: str) -> None:
    # The report omits the message, which no filter may have masked.
    shown = logging.LogRecord(name, 0, "", 0, f"a record of the logger {name}", (), None)
    with suppress(Exception):  # stderr is closed, or writes to a logger
        logging.NullHandler().handleError(shown)
