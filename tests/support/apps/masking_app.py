"""A program that masks secrets in its logs, and runs one task in a child process.

It writes to stderr and to the rotating file `log`. Its argument is code for `__main__` to run.
"""

import logging
import sys
from contextlib import contextmanager
from logging.handlers import RotatingFileHandler

from pgq_sql import Client
from pgq_sql.tasks import Tasks

secrets = {"import-secret"}


def masked(text):
    for secret in secrets:
        text = text.replace(secret, "***")
    return text


def mask(record):
    record.msg, record.args = masked(record.getMessage()), None
    return True


def mask_pin(record):
    record.msg, record.args = record.getMessage().replace("pin-secret", "***"), None
    return True


def mask_arguments(record):
    record.args = tuple("***" for _ in record.args)
    return True


class MaskingFormatter(logging.Formatter):
    def format(self, record):
        return masked(super().format(record))


def make_record(*values, **named):
    mask(record := logging.LogRecord(*values, **named))
    return record


# Each log handler has a logger of its own, because a filter changes the record for later ones.
stream, file = logging.StreamHandler(), RotatingFileHandler("log")
stream.addFilter(mask)
file.setFormatter(MaskingFormatter())
logging.getLogger("stream").addHandler(stream)
logging.getLogger("file").addHandler(file)


@contextmanager
def lifespan():
    secrets.add("lifespan-secret")
    for handler in stream, file:
        handler.addFilter(mask_pin)
    yield


tasks = Tasks(Client(), lifespan=lifespan)


@tasks.task
def log_secrets() -> None:
    secrets.add("task-secret")
    for name in "stream", "file":
        for origin in "import", "lifespan", "pin", "task":
            logging.getLogger(name).warning("key=%s", f"{origin}-secret")


if __name__ == "__main__":
    exec(sys.argv[1])
    tasks.create_queues()
    log_secrets.enqueue()
    tasks.worker(processes=1).run(until_idle=True)
