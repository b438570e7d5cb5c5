"""Errors are recognized by class and SQLSTATE, and log records by level and job attributes."""

import logging

from pgq_sql import Client, InvalidArgument, QueueNotFound, Worker

records = []
handler = logging.Handler()
handler.emit = records.append
logging.getLogger("pgq_sql").addHandler(handler)


def fail(job):
    raise ValueError("bad\x1b[31m\nsecond line")


def raised(function, *arguments, **options):
    try:
        function(*arguments, **options)
    except Exception as error:
        return type(error), error.sqlstate


with Client() as client:
    client.create_queue("q", max_attempts=1)
    assert raised(client.enqueue, "missing", {}) == (QueueNotFound, "JQ001")
    assert raised(client.enqueue, "q", {}, max_attempts=0) == (InvalidArgument, "22023")

    job_id = client.enqueue("q", {}).job_id
    Worker(client, {"q": fail}).run(until_idle=True)
    (dead,) = client.list_jobs(queue="q", state="dead")

assert dead.last_error.startswith("ValueError: bad"), dead.last_error
(record,) = (one for one in records if getattr(one, "job_id", None) == job_id)
assert (record.queue, record.levelno >= logging.WARNING) == ("q", True)
assert "\n" not in record.getMessage()
