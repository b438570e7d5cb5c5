"""The speed of the Python client and workers, and of other libraries."""

from __future__ import annotations

import time
from collections import defaultdict
from contextlib import ExitStack
from statistics import fmean, median

from bench.harness.scenario import Round, Row, Scenario, shuffled
from bench.harness.server import Server, wait_until
from bench.harness.workers import PEERS, WORKERS, Library, available_peers

CLIENT_TARGETS = {"graphile-worker": 1.7}
WORKER_TARGETS = {"graphile-worker": 1.0, "pgqueuer": 2.2}
BATCH = 1000
WARM_UP = 6
"""Calls excluded from the result while connections are opened and plans are cached."""


def enqueue_many(server: Server, scale: float) -> Round:
    """Return the jobs per second of clients that take turns to enqueue a batch."""
    seconds = defaultdict[str, list[float]](list)
    with ExitStack() as stack:
        producers = []
        for library in (Library("Client"), *available_peers()):
            database = stack.enter_context(server.database(library.schema()))
            producers.append(stack.enter_context(library.start(database, "produce")))
        for _ in range(WARM_UP + max(1, round(25 * scale))):
            for producer in shuffled(producers):
                start, end = producer.enqueue(BATCH)
                seconds[producer.name].append(end - start)
    return {name: BATCH / fmean(each[WARM_UP:]) for name, each in seconds.items()}


def drain(server: Server, scale: float) -> Round:
    """Return the jobs per second of our workers and of the peers."""
    jobs = BATCH * max(1, round(50 * scale))
    rates = jobs_per_second(server, [*WORKERS, *available_peers()], jobs)
    return {library.name: rate for library, rate in rates.items()}


def jobs_per_second(server: Server, libraries: list[Library], jobs: int) -> dict[Library, float]:
    """Return each worker's jobs per second, from the first handler call to the last ack."""
    result = {}
    with ExitStack() as stack:
        queues = []
        for library in libraries:
            database = stack.enter_context(server.database(library.schema()))
            with library.start(database, "produce") as producer:
                for _ in range(jobs // BATCH):
                    producer.enqueue(BATCH)
            conn = stack.enter_context(database.connect())
            conn.execute("vacuum analyze")
            queues.append((library, database, conn))
        for library, database, conn in shuffled(queues):
            conn.execute("checkpoint")
            with library.start(database, "drain", jobs) as worker:
                start = worker.next_time()
                worker.next_time()
                wait_until(conn, f"select not exists (select from {library.unfinished})")
                result[library] = jobs / (time.monotonic() - start)
    return result


def pickup(server: Server, scale: float) -> Round:
    """Return the median milliseconds from an enqueue call to the handler of an idle worker."""
    seconds = defaultdict[str, list[float]](list)
    with ExitStack() as stack:
        pairs = []
        for library in shuffled([*WORKERS, *available_peers()]):
            database = stack.enter_context(server.database(library.schema()))
            producer = stack.enter_context(library.start(database, "produce"))
            producer.enqueue(1)
            worker = stack.enter_context(library.start(database, "wait", 1))
            worker.next_time()
            pairs.append((producer, worker))
        for _ in range(WARM_UP + max(1, round(20 * scale))):
            for producer, worker in pairs:
                time.sleep(0.2 / len(pairs))
                start, _ = producer.enqueue(1)
                seconds[worker.name].append(worker.next_time() - start)
    return {name: 1000 * median(each[WARM_UP:]) for name, each in seconds.items()}


SCENARIOS = [
    Scenario(
        "client",
        enqueue_many,
        [
            Row("Client.enqueue_many of 1,000", "Client", peer.name, CLIENT_TARGETS.get(peer.name))
            for peer in PEERS
        ],
    ),
    Scenario(
        "worker",
        drain,
        [
            Row(f"{ours.name}, no-op jobs", ours.name, peer.name, WORKER_TARGETS.get(peer.name))
            for ours in WORKERS
            for peer in PEERS
        ],
    ),
    Scenario(
        "pickup",
        pickup,
        [
            Row(f"{ours.name}, pick-up latency", ours.name, peer.name)
            for ours in WORKERS
            for peer in PEERS
        ],
        unit="ms",
        lower_is_better=True,
    ),
]
