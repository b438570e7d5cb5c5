"""Run batch handlers: `handlers_main.py NAME URI handle JOBS`.

The program prints the time before it starts to work, and when it handles the last of JOBS jobs.
"""

from __future__ import annotations

import itertools
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor, as_completed

from pgq_sql import Batch, BatchConsumer, Client, Worker

BATCH_SIZE, BATCH_THREADS = 1000, 2
BATCH_WORKERS = {"BatchConsumer": 3, "BatchConsumer, 1 worker": 1}
"""A worker has one claim in progress at a time, like each `localConcurrency` of pg-boss."""
HANDLED = itertools.count(1)


def report() -> None:
    """Print the time in a single write, so that the lines of different threads stay apart."""
    os.write(1, f"{time.monotonic()}\n".encode())


def count_batch(batch: Batch) -> None:
    """Count each job, as the handler of pg-boss does."""
    for _ in batch:
        if next(HANDLED) == JOBS:
            report()


def work() -> None:
    """Run one worker."""
    with Client(URI) as client:
        consumer = BatchConsumer(count_batch, size=BATCH_SIZE)
        Worker(client, {"bench": consumer}, concurrency=BATCH_THREADS).run()


def main() -> None:
    """Run the contender."""
    report()
    workers = BATCH_WORKERS[NAME]
    with ThreadPoolExecutor(workers) as threads:
        for one in as_completed([threads.submit(work) for _ in range(workers)]):
            one.result()


if __name__ == "__main__":
    NAME, URI = sys.argv[1:3]
    JOBS = int(sys.argv[4])
    main()
