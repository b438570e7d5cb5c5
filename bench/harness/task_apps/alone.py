"""Run the ordinary task without a queue: `python -m bench.harness.task_apps.alone DSN JOBS`.

The task has as many threads as in a default worker, and logs to stderr in the same format. The
output is the number of calls per second, which no worker with these threads can exceed.
"""

import logging
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from threading import Barrier

from bench.harness.task_apps import orders
from pgq_sql.worker._host._log_setup import FORMAT

THREADS = 8


def main(url: str, jobs: int) -> None:
    """Print the rate."""
    logging.basicConfig(level=logging.INFO, format=FORMAT)
    numbers, connected = iter(range(jobs)), Barrier(THREADS + 1)

    def work() -> None:
        orders.process(url, -1, "warm-up")
        connected.wait()
        for number in numbers:
            orders.process(url, number, "customer@example.com")

    with ThreadPoolExecutor(THREADS) as pool:
        threads = [pool.submit(work) for _ in range(THREADS)]
        connected.wait(timeout=60)
        began = time.monotonic()
        for thread in threads:
            thread.result()
    print(jobs / (time.monotonic() - began))


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))
