"""A child's timeout or crash has one ERROR record. Neither it nor the stored error has frames."""

import logging
import resource
import signal
import time
from datetime import timedelta
from logging.handlers import BufferingHandler

from pgq_sql import Client, Consumer, Worker


def hang(job):
    time.sleep(600)


def crash(job):
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    signal.raise_signal(signal.SIGSEGV)


def check(client, consumer, error_class):
    logging.getLogger("pgq_sql").addHandler(log := BufferingHandler(1000))
    job_id = client.enqueue("q").job_id
    Worker(client, {"q": consumer}, processes=1).run(until_idle=True)

    (failure,) = [record for record in log.buffer if record.levelno >= logging.ERROR]
    _, error, frames = failure.exc_info
    assert isinstance(error, error_class), error
    assert frames is None
    assert not any("\n" in record.getMessage() for record in log.buffer)
    stored = client.get_job(job_id).last_error
    assert stored.strip() == f"{error_class.__name__}: {error}", stored


if __name__ == "__main__":
    with Client() as client:
        client.create_queue("q", max_attempts=1)
        check(client, Consumer(hang, timeout=timedelta(seconds=0.5)), TimeoutError)
        check(client, Consumer(crash), ChildProcessError)
