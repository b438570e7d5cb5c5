"""Sets up the log of a command that runs a worker."""

import logging

from ..._db._server_warnings import show_warning
from ...worker._internal import django_is_ready

FORMAT = "%(asctime)s %(levelname)s %(name)s: %(message)s"


def configure_logging(level: str, *, is_given: bool = False) -> None:
    """Log to stderr, unless the application has already configured logging.

    Django always configures logging, so with Django this only adds what `LOGGING` leaves out.
    """
    show_warning.set(None)
    level = level.upper()
    if not django_is_ready():
        logging.basicConfig(level=level, format=FORMAT)
        return
    if not logging.root.handlers:
        logging.basicConfig(level=level, format=FORMAT)
        logging.root.handlers[0].addFilter(_has_no_other_handler)
    package = logging.getLogger("pgq_sql")
    if is_given or (not package.level and not logging.root.isEnabledFor(logging.INFO)):
        package.setLevel(level)
    # By default, LOGGING disables the loggers of the modules that were imported before it applied.
    for name, logger in logging.root.manager.loggerDict.copy().items():
        if name.partition(".")[0] == package.name and isinstance(logger, logging.Logger):
            logger.disabled = False


def _has_no_other_handler(record: logging.LogRecord) -> bool:
    logger = logging.getLogger(record.name)
    while logger.parent:
        if not all(isinstance(one, logging.NullHandler) for one in logger.handlers):
            return False
        logger = logger.parent
    return True
