"""A program that sets up logging, structlog and Sentry at import, and runs two jobs.

Its argument is the worker's options as JSON. It writes its logs to the current directory.
"""

import json
import logging.config
import logging.handlers
import os
import queue
import sys
from pathlib import Path

import sentry_sdk
import structlog
from sentry_sdk.transport import Transport

from pgq_sql import Client, Worker


def append(name, value):
    with Path(name).open("a") as file:
        file.write(json.dumps(value) + "\n")


class BufferingTransport(Transport):
    """Writes the events only when it is flushed."""

    events = ()

    def capture_envelope(self, envelope):
        if event := envelope.get_event():
            self.events += (event,)

    def flush(self, *_, **__):
        events, self.events = self.events, ()
        for event in events:
            append("sentry", event)


class RequestId(logging.Filter):
    def filter(self, record):
        record.request_id = structlog.contextvars.get_contextvars().get("request_id")
        return True


class InMemory(logging.Handler):
    lines = ()

    def emit(self, record):
        self.lines += (self.format(record),)


class Tracker(logging.Handler):
    """Reads the exception and the context, as an error tracker does."""

    def emit(self, record):
        if record.exc_info:
            append("tracker", [repr(record.exc_info[1]), structlog.contextvars.get_contextvars()])


records = queue.SimpleQueue()
with_id = {"filters": ["id"], "formatter": "plain"}
logging.config.dictConfig(
    {
        "version": 1,
        "disable_existing_loggers": False,
        "filters": {"id": {"()": RequestId}},
        "formatters": {
            "plain": {"format": "%(request_id)s %(message)s"},
            "json": {
                "()": structlog.stdlib.ProcessorFormatter,
                "foreign_pre_chain": [structlog.contextvars.merge_contextvars],
                "processors": [
                    structlog.stdlib.ProcessorFormatter.remove_processors_meta,
                    structlog.processors.format_exc_info,
                    structlog.processors.JSONRenderer(),
                ],
            },
        },
        "handlers": {
            "file": {
                "class": "logging.handlers.RotatingFileHandler",
                "filename": "file",
                **with_id,
            },
            "queue": {"()": lambda: logging.handlers.QueueHandler(records), **with_id},
            "memory": {"()": InMemory, **with_id},
            "tracker": {"()": Tracker},
            "json": {"class": "logging.FileHandler", "filename": "json", "formatter": "json"},
            "audit": {"class": "logging.FileHandler", "filename": "audit", **with_id},
        },
        "loggers": {"audit": {"handlers": ["audit"], "propagate": False}},
        "root": {"handlers": ["file", "queue", "memory", "tracker", "json"]},
    }
)
structlog.configure(
    processors=[
        structlog.contextvars.merge_contextvars,
        structlog.stdlib.ProcessorFormatter.wrap_for_formatter,
    ],
    logger_factory=structlog.stdlib.LoggerFactory(),
)

init = sentry_sdk.init
sentry_sdk.init = lambda **options: init(
    **options | {"dsn": "http://key@localhost/1", "transport": BufferingTransport}
)
exec(os.environ["SENTRY_RECIPE"])
sentry_sdk.set_tag("service", "shop")


def charge(job):
    structlog.contextvars.bind_contextvars(request_id=job.payload)
    sentry_sdk.set_tag(job.payload, "yes")
    logging.getLogger("shop").warning("charging %s", job.payload)
    logging.getLogger("audit").warning("audited")
    structlog.get_logger("shop").warning("structured")
    raise ValueError(f"declined {job.payload}")


if __name__ == "__main__":
    listener = logging.handlers.QueueListener(records, logging.FileHandler("queue"))
    listener.start()
    logging.root.addHandler(logging.FileHandler("main"))
    with Client() as client:
        client.enqueue_many("q", ["r1", "r2"], max_attempts=1)
        Worker(client, {"q": charge}, **json.loads(sys.argv[1])).run(until_idle=True)
    listener.stop()
    Path("memory").write_text("".join(f"{line}\n" for line in logging.root.handlers[2].lines))
