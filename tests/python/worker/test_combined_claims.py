"""A worker claims from few of many backlogged queues at a time, and every queue keeps its share."""

import math
import random
from collections import Counter
from dataclasses import dataclass, field
from datetime import timedelta
from types import SimpleNamespace

import pytest

from pgq_sql import BatchConsumer, Consumer
from pgq_sql.worker._core import _allocation
from pgq_sql.worker._core._allocation import Capacity
from pgq_sql.worker._core._messages import ClaimRequest, Poll
from pgq_sql.worker._core._poll_policy import NOTIFIED
from pgq_sql.worker._core._polling import Queues
from pgq_sql.worker._job._consumers import AnyConsumer
from pgq_sql.worker._runtime._timings import Timings

SLOTS = 8
TURNS = 4000
BACKLOGS = {f"q{n}": Consumer(print) for n in range(9)}
FAIR_SHARE = TURNS * SLOTS / 10
"""The calls of a tenth queue beside `BACKLOGS`."""


@pytest.fixture(autouse=True)
def seeded(monkeypatch):
    monkeypatch.setattr(_allocation, "random", random.Random(1))


@dataclass
class Claims:
    """Plans and answers the claims of a worker whose slots are all free in each turn."""

    consumers: dict[str, AnyConsumer]
    ready: dict[str, float] = field(default_factory=dict)
    """The jobs of the queues that have no endless backlog."""
    most: dict[str, int] = field(default_factory=dict)
    """The most jobs that one claim gets from these queues, as under `max_running`."""
    transactions: int = SLOTS
    claims: Counter[str] = field(default_factory=Counter)
    calls: Counter[str] = field(default_factory=Counter)

    def __post_init__(self) -> None:
        options = SimpleNamespace(poll_interval=timedelta(seconds=5), timings=Timings())
        self.queues = Queues(self.consumers, options, None)

    def run(self, turns: int = TURNS) -> None:
        free = self.transactions
        capacity = Capacity(SLOTS, SLOTS, transactional_calls=free, free_transactions=free)
        for _ in range(turns):
            for request in self.queues.plan(0, capacity, [], may_finish=False):
                self.queues.record(0, self._answer(request))
                # The end of a job makes a queue due that could not fill its claim.
                if request.queue in self.most:
                    self.queues.notify(0, [request.queue])

    def _answer(self, request: ClaimRequest) -> Poll:
        name = request.queue
        ready = self.ready.get(name, math.inf)
        jobs = min(request.n, ready, self.most.get(name, math.inf))
        self.ready[name] = ready - jobs
        self.claims[name] += 1
        self.calls[name] += jobs // request.consumer.size
        return Poll(request, [[None] * jobs], outcome="blocked" if ready > jobs else "idle")


def test_backlogs_need_few_claims_and_keep_their_weights():
    consumers = {f"q{n}": Consumer(print) for n in range(20)} | {"heavy": Consumer(print, weight=2)}
    worker = Claims(consumers)
    worker.run(4 * TURNS)
    assert worker.claims.total() < 1.1 * 4 * TURNS
    for name, consumer in consumers.items():
        assert worker.calls[name] == pytest.approx(4 * TURNS * SLOTS * consumer.weight / 22, 0.15)


@pytest.mark.parametrize(
    "consumer",
    [Consumer(print, limit=4), BatchConsumer(print, size=250)],
    ids=["limit", "batches"],
)
def test_a_consumer_that_cannot_take_many_calls_keeps_its_share(consumer):
    worker = Claims(BACKLOGS | {"other": consumer})
    worker.run()
    assert worker.calls["other"] == pytest.approx(FAIR_SHARE, 0.15)


def test_a_queue_that_yields_few_jobs_at_a_time_keeps_its_share():
    worker = Claims(BACKLOGS | {"other": Consumer(print)}, most={"other": 3})
    worker.run()
    assert worker.calls["other"] == pytest.approx(FAIR_SHARE, 0.15)


def test_a_queue_with_few_free_transactions_keeps_its_share():
    worker = Claims(BACKLOGS | {"other": Consumer(print)}, transactions=3)
    worker.queues["other"].transactional = "all"
    worker.run()
    assert worker.calls["other"] == pytest.approx(FAIR_SHARE, 0.15)


def test_a_light_queue_does_not_wait_for_a_combined_claim():
    """A claim of one job is full, although it takes the queue's only job."""
    worker = Claims(BACKLOGS | {"light": Consumer(print)})
    for _ in range(TURNS):
        worker.ready["light"] = 1
        worker.queues["light"].policy.request_poll(NOTIFIED)
        worker.run(1)
    # Each of the slots goes to this queue with a probability of a tenth.
    assert worker.calls["light"] == pytest.approx(TURNS * (1 - 0.9**SLOTS), 0.1)


def test_many_short_backlogs_keep_the_slots_busy():
    queues = {f"q{n}": Consumer(print) for n in range(100)}
    worker = Claims(queues, ready=dict.fromkeys(queues, 2))
    worker.run(15)
    assert worker.calls.total() > 0.8 * 15 * SLOTS
