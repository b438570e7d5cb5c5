"""The parent's log handlers get the fields that a monitoring library adds in a child."""

import logging
from contextvars import ContextVar
from functools import wraps
from logging.handlers import BufferingHandler

from pgq_sql import Client, Worker

trace_id = ContextVar("trace_id", default=None)
call_handlers = logging.Logger.callHandlers


@wraps(call_handlers)
def add_trace_id(logger, record):
    if trace_id.get():
        record.trace_id = trace_id.get()
    call_handlers(logger, record)


logging.Logger.callHandlers = add_trace_id
log = logging.getLogger("shop")


def handle(job):
    trace_id.set("abc")
    log.warning("charged")


if __name__ == "__main__":
    log.addHandler(records := BufferingHandler(10))
    with Client() as client:
        client.create_queue("q")
        client.enqueue("q")
        Worker(client, {"q": handle}, processes=1).run(until_idle=True)
    assert [one.trace_id for one in records.buffer] == ["abc"]
