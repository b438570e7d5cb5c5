"""In a child, a logger's own methods change a record before the parent emits it."""

import logging
from logging.handlers import BufferingHandler

from pgq_sql import Client, Worker


class Masking(logging.Logger):
    def filter(self, record):
        record.msg = record.msg.replace("hunter2", "***")
        return super().filter(record)


logging.setLoggerClass(Masking)
log = logging.getLogger("shop")
logging.setLoggerClass(logging.Logger)


def handle(job):
    log.warning("the password is hunter2")


if __name__ == "__main__":
    log.addHandler(records := BufferingHandler(10))
    with Client() as client:
        client.create_queue("q")
        client.enqueue("q")
        Worker(client, {"q": handle}, processes=1).run(until_idle=True)
    assert [one.getMessage() for one in records.buffer] == ["the password is ***"], records.buffer
