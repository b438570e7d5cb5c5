"""Sets up the log of a command that runs a worker."""

import logging
import sys
from collections.abc import Iterator

from ..._db._server_warnings import show_warning
from ...worker._internal import django_is_ready, enable_loggers

FORMAT = "%(asctime)s %(levelname)s %(name)s: %(message)s"


def configure_logging(level: str, *, is_given: bool = False) -> None:
    """Log to stderr, unless the application has already configured logging.

    Django always configures logging, so with Django this only adds what `LOGGING` leaves out.
    """
    show_warning.set(None)
    enable_loggers()
    level = level.upper()
    if not logging.root.handlers:
        logging.basicConfig(level=level, format=FORMAT)
        is_new = _has_no_other_handler if django_is_ready() else _is_not_on_stderr
        logging.root.handlers[0].addFilter(is_new)
    if not django_is_ready():
        return
    package = logging.getLogger("pgq_sql")
    if is_given or (not package.level and not logging.root.isEnabledFor(logging.INFO)):
        package.setLevel(level)


def _has_no_other_handler(record: logging.LogRecord) -> bool:
    return all(isinstance(one, logging.NullHandler) for one in _handlers_below_root(record))


def _is_not_on_stderr(record: logging.LogRecord) -> bool:
    """Return False if a log handler without filters writes the record to stderr.

    That includes one with its own `emit`, because a second copy would show any text that it masks.
    """
    return not any(
        getattr(one, "stream", None) is sys.stderr and one.level <= record.levelno
        for one in _handlers_below_root(record)
        if not one.filters
    )


def _handlers_below_root(record: logging.LogRecord) -> Iterator[logging.Handler]:
    logger = logging.getLogger(record.name)
    while logger.parent:
        yield from logger.handlers
        logger = logger.parent
