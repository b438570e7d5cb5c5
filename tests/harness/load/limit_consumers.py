"""The consumers of a run with named limits. `pgq worker` runs THREADS or TASKS.

Run as a program, this module is a consumer that uses only SQL.
"""

import os
import signal
import threading
import time
from random import Random

from harness.load.actor_pool import ActorPool
from harness.load.actors import maybe_sleep
from harness.load.attempts import WORKER
from pgq_sql import AsyncRunningJob, RunningJob
from support.postgres.servers import Connection

QUEUES = ("plain", "grouped", "round_robin")
CLAIMS = (
    "claim(%(queue)s, 'sql', %(n)s)",
    "claim_group(%(queue)s, 'sql', %(n)s)",
    "pop(%(queue)s, %(n)s)",
    "settle_and_claim(%(queues)s::text[], 'sql', %(n)s)",
)
SETTLEMENTS = {"ack": 40, "retry": 4, "release": 3, None: 1}
"""The functions and their weights. None lets the lease expire."""


def run_in_thread(job: RunningJob | AsyncRunningJob) -> None:
    if job.payload["fails"] and job.attempt == 1:
        raise ValueError("the first attempt fails")


async def run_in_task(job: AsyncRunningJob) -> None:
    run_in_thread(job)


THREADS = dict.fromkeys(QUEUES, run_in_thread)
TASKS = dict.fromkeys(QUEUES, run_in_task)


def consume(conn: Connection, rng: Random) -> None:
    queues = rng.sample(QUEUES, len(QUEUES))
    params = {"queue": queues[0], "queues": queues, "n": rng.choice([1, 2, 10])}
    query = f"select job_id, token from pgq_sql.{rng.choice(CLAIMS)}"
    # The leases of a rollback are not settled, because the next claim gets the same tokens.
    rollback = rng.random() < 0.1
    with conn.transaction(force_rollback=rollback):
        leases = conn.execute(query, params).fetchall()
        # A kill or a crash can now find the limits locked.
        maybe_sleep(rng, 0.2, 0.03)
    for lease in [] if rollback else leases:
        if function := rng.choices([*SETTLEMENTS], [*SETTLEMENTS.values()])[0]:
            conn.execute(f"select pgq_sql.{function}(%s, %s)", lease)
    time.sleep(rng.uniform(0, 0.1))


def run_sql_consumer() -> None:
    """Consumes in two sessions until SIGTERM. The consumer's name is its seed."""
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    pool = ActorPool(os.environ["PGQ_DSN"], os.environ[WORKER])
    with pool.running({"claimer": (2, consume)}):
        pool.sleep(float("inf"), until=stopping.is_set)


if __name__ == "__main__":
    run_sql_consumer()
