"""The first frame outside `logging` is the code that logged, as the bridge to loguru assumes."""

import inspect
import logging

from pgq_sql import Client, Worker

origins = {}


class Bridge(logging.Handler):
    def emit(self, record):
        caller = next(one for one in inspect.stack()[1:] if one.filename != logging.__file__)
        origins[record.name] = caller.frame.f_globals["__name__"]


def fail(job):
    logging.getLogger("asyncio").error("a callback has failed")
    raise ValueError("declined")


logging.root.addHandler(Bridge())
client = Client()
client.create_queue("orders", max_attempts=1)
client.enqueue("orders", {})
Worker(client, {"orders": fail}).run(until_idle=True)
assert origins["pgq_sql.worker"].startswith("pgq_sql.worker"), origins
assert origins["asyncio"] == __name__, origins
