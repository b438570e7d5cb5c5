"""Run no-op typed tasks in threads or child processes: `processes_main.py NAME URI SLOTS JOBS`.

SLOTS is `threads` or a number of child processes. The program enqueues JOBS jobs and prints the
time. After a line on standard input it starts the worker, and prints the times at which a tenth and
all of the jobs have been acked.
"""

from __future__ import annotations

import sys
import threading
import time

from pgq_sql import Client, Worker
from pgq_sql.tasks import Tasks

# A child imports this module, with the same arguments.
URI, SLOTS, JOBS = sys.argv[2], sys.argv[3], int(sys.argv[4])
client = Client(URI)
tasks = Tasks(client)


@tasks.task(queue="bench", name="work")
def work(number: int) -> None:
    """Do nothing."""


def report_acks(worker: Worker) -> None:
    """Print the end of the warm-up and the end of the run."""
    for count in (JOBS // 10, JOBS):
        while worker.report.acked < count:
            time.sleep(0.005)
        print(time.monotonic(), flush=True)


def main() -> None:
    """Enqueue the jobs, and run them when the benchmark says so."""
    for start in range(0, JOBS, 1000):
        work.enqueue_many(map(work.prepare, range(JOBS)[start : start + 1000]))
    print(time.monotonic(), flush=True)
    if sys.stdin.readline():
        worker = tasks.worker(processes=None if SLOTS == "threads" else int(SLOTS))
        threading.Thread(target=report_acks, args=[worker], daemon=True).start()
        worker.run()


if __name__ == "__main__":
    main()
