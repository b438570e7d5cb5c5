"""A hand-written consumer that commits once per job. Its argument is the number of threads.

It renews no leases and has no timeouts. It ends when pgq_app's backlog is empty.
"""

import sys
from concurrent.futures import ThreadPoolExecutor

import psycopg

from bench.harness.task_apps import job

CLAIM = "select job_id, token, payload from pgq_sql.claim('bench', %s, 100)"
ACK = "select pgq_sql.ack(%s, %s)"


def consume(thread: int) -> None:
    """Run each job and its ack in one transaction."""
    with psycopg.connect(job.URL, autocommit=True) as conn:
        while claimed := conn.execute(CLAIM, [f"loop {thread}"]).fetchall():
            for job_id, token, payload in claimed:
                with conn.transaction():
                    job.handle(**payload)
                    if conn.execute(ACK, [job_id, token]).fetchone() != ("acked",):
                        raise RuntimeError(f"job {job_id} was not acked")


if __name__ == "__main__":
    count = int(sys.argv[1])
    with ThreadPoolExecutor(count) as threads:
        list(threads.map(consume, range(count)))
