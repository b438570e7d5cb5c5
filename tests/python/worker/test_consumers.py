"""Consumer options: weights, limits, dead_letter_on and batches."""

import asyncio
import random
import threading
from collections import Counter
from datetime import timedelta

import pytest

from pgq_sql import (
    Batch,
    BatchConsumer,
    Consumer,
    DeadLetter,
    InvalidArgument,
    LeaseLost,
    Report,
    Retry,
    Snooze,
    Worker,
)
from pgq_sql.worker._core import _allocation
from pgq_sql.worker._core._allocation import by_weight
from pgq_sql.worker._core._poll_policy import PollPolicy
from pgq_sql.worker._core._poller import MAX_CLAIM_SIZE, QueuePoller
from pgq_sql.worker._runtime._timings import TIMINGS
from support.postgres.servers import wait_until
from support.postgres.sql import scalar
from support.schema.consumers import EFFECTS, ERRORS, run_async
from support.worker.workers import WAIT_TIMEOUT, Gate, Record, running, steal

QUEUE_OPTIONS = {"max_attempts": 3, "keep_done": timedelta(days=1)}
STATES = "select job_id, state from pgq_sql.all_jobs order by job_id"


class TestAllocate:
    @pytest.fixture(autouse=True)
    def seeded(self, monkeypatch):
        monkeypatch.setattr(_allocation, "random", random.Random(1))

    def pollers(self, **consumers):
        return [QueuePoller(name, PollPolicy(5, TIMINGS), one) for name, one in consumers.items()]

    def totals(self, pollers, free, rounds=2000):
        got = Counter()
        for _ in range(rounds):
            for poller, jobs in by_weight(pollers, free).items():
                got[poller.name] += jobs
        return got

    @pytest.mark.parametrize("free", [1, 3, 100])
    def test_proportional_to_weights(self, free):
        pollers = self.pollers(heavy=Consumer(print, weight=3), light=Consumer(print))
        got = self.totals(pollers, free)
        assert got.total() == 2000 * free
        assert 0.7 < got["heavy"] / got.total() < 0.8

    def test_bounded_by_limit(self):
        (poller,) = pollers = self.pollers(q=Consumer(print, limit=5))
        assert by_weight(pollers, 100) == {poller: 5}
        poller.running = 3
        assert by_weight(pollers, 100) == {poller: 2}

    def test_batch_uses_one_slot(self):
        poller = QueuePoller("q", PollPolicy(5, TIMINGS), BatchConsumer(print, size=30))
        request = poller.claim_request(3, 1, may_finish=False, is_settling=False)
        assert (request.n, request.prefetch) == (90, 60)
        request = poller.claim_request(1000, 1000, may_finish=False, is_settling=False)
        assert (request.n, request.prefetch) == (MAX_CLAIM_SIZE, 0)

    def test_no_queues(self):
        assert by_weight([], 3) == {}


class TestWeights:
    def test_apply_while_both_queues_have_jobs(self, client):
        client.create_queue("light")
        order = []
        for queue in ("q", "light"):
            client.enqueue_many(queue, list(range(100)))
        Worker(
            client,
            {
                "q": Consumer(lambda job: order.append(job.queue), weight=9),
                "light": lambda job: order.append(job.queue),
            },
            concurrency=1,
            prefetch=0,
        ).run(until_idle=True)
        assert Counter(order) == {"q": 100, "light": 100}
        # The expected count is 90, so 60 is ten standard deviations away.
        assert Counter(order[:100])["q"] > 60


class TestLimit:
    def test_leaves_slots_for_other_queues(self, client):
        client.create_queue("r")
        slow, quick = Gate(), Record()
        client.enqueue_many("q", list(range(10)))
        client.enqueue_many("r", list(range(20)))
        worker = Worker(client, {"q": Consumer(slow, limit=2), "r": quick}, concurrency=4)
        with running(worker):
            quick.wait(20)
            slow.wait(2)
            assert len(slow.jobs) == 2
            assert client.queue_stats("q").running == 2
            slow.open.set()
            wait_until(lambda: worker.report.acked == 30, WAIT_TIMEOUT)


class TestDeadLetterOn:
    @pytest.mark.parametrize(
        ("fatal", "dead"),
        [((LookupError,), ["key"]), ((LookupError, Exception), ["key", "os"])],
    )
    def test_matches_subclasses(self, client, conn, fatal, dead):
        """Retry keeps its meaning even if dead_letter_on lists one of its base classes."""

        def handle(job):
            if job.attempt == 1:
                raise {"key": KeyError("k"), "os": OSError("o"), "retry": Retry()}[job.payload]

        client.enqueue_many("q", ["key", "os", "retry"])
        report = Worker(client, {"q": Consumer(handle, dead_letter_on=fatal)}).run(until_idle=True)
        again = 3 - len(dead)
        assert (report.dead, report.retried, report.acked) == (len(dead), again, again)
        rows = conn.execute("select payload, error from pgq_sql.dead_jobs order by job_id")
        errors = {"key": "KeyError: 'k'", "os": "OSError: o"}
        assert [(payload, str(error).partition("\n")[0]) for payload, error in rows] == [
            (name, errors[name]) for name in dead
        ]


class TestBatches:
    def test_contain_ready_jobs(self, client):
        sizes = []

        def handle(batch):
            assert isinstance(batch, Batch)
            assert [job.queue for job in batch] == ["q"] * len(batch)
            sizes.append(len(batch))

        client.enqueue_many("q", list(range(25)))
        worker = Worker(client, {"q": BatchConsumer(handle, size=10)}, concurrency=1)
        assert worker.run(until_idle=True) == Report(25, 25)
        assert sorted(sizes, reverse=True) == [10, 10, 5]

    def test_by_group(self, client):
        runs = []
        busy = set()

        def handle(batch):
            (group,) = {job.group_key for job in batch}
            assert group not in busy
            busy.add(group)
            runs.append((group, [job.payload for job in batch]))
            busy.remove(group)
            if batch[0].payload == 0 and batch[0].attempt == 1:
                raise ValueError("again")

        groups = ["a", "b", "c", "a", "a", "b", "a", "a"]
        client.enqueue_many("q", list(range(8)), group_keys=groups, retry_delay=timedelta(0))
        client.enqueue_many("q", [8, 9])
        consumer = BatchConsumer(handle, size=3, by_group=True)
        report = Worker(client, {"q": consumer}, concurrency=4).run(until_idle=True)
        assert (report.acked, report.retried) == (10, 3)
        assert sorted(runs, key=str) == [
            *(("a", run) for run in ([0, 3, 4], [0, 3, 4], [6, 7])),
            *(("b", [1, 5]), ("c", [2]), (None, [8, 9])),
        ]

    def results(self, batch):
        by_payload = {
            "fine": {"did": 1},
            "none": None,
            "retry": Retry(timedelta(hours=1), "later"),
            "dead": DeadLetter("no"),
            "snooze": Snooze(timedelta(hours=1)),
            "error": ValueError("boom"),
            "fatal": KeyError("k"),
        }
        return [by_payload[job.payload] for job in batch]

    @pytest.mark.parametrize("kind", ["threads", "tasks"])
    def test_outcome_per_job(self, client, database, conn, kind):
        async def handle(batch):
            return self.results(batch)

        payloads = ["fine", "none", "retry", "dead", "snooze", "error", "fatal"]
        client.enqueue_many("q", payloads, retry_delay=timedelta(hours=1))
        fatal = (KeyError,)
        if kind == "threads":
            consumer = BatchConsumer(self.results, dead_letter_on=fatal)
            report = Worker(client, {"q": consumer}).run(until_idle=True)
        else:
            report = run_async(database, {"q": BatchConsumer(handle, dead_letter_on=fatal)})
        assert report == Report(claimed=7, acked=2, retried=2, dead=2, released=1)
        states = [state for _, state in conn.execute(STATES).fetchall()]
        assert states == ["done", "done", "scheduled", "dead", "scheduled", "scheduled", "dead"]
        assert scalar(conn, "select result from pgq_sql.done_jobs order by job_id") == {"did": 1}

    @pytest.mark.parametrize("returned", [[], [None], "ab", 7, {"a": 1, "b": 2}])
    def test_invalid_return_value(self, client, conn, returned):
        client.enqueue_many("q", [1, 2], max_attempts=1)

        def handle(_):
            return returned

        Worker(client, {"q": BatchConsumer(handle)}).run(until_idle=True)
        errors = conn.execute(ERRORS).fetchall()
        assert len(errors) == 2
        for (error,) in errors:
            assert str(error).startswith("TypeError: a batch handler must return None or 2 results")

    def test_exception_applies_to_every_job(self, client):
        def handle(_):
            raise DeadLetter("all of them")

        client.enqueue_many("q", [1, 2, 3])
        assert Worker(client, {"q": BatchConsumer(handle)}).run(until_idle=True).dead == 3

    def test_effect_and_acks_commit_together(self, client, conn):
        def handle(batch):
            with batch.transaction() as mine:
                mine.cursor().executemany(
                    "insert into effects values (%s)", [[job.payload] for job in batch]
                )
                if batch[0].attempt == 1:
                    raise ValueError("boom")

        client.enqueue_many("q", list(range(10)))
        report = Worker(client, {"q": BatchConsumer(handle)}, concurrency=1).run(until_idle=True)
        assert report == Report(claimed=20, acked=10, retried=10)
        assert scalar(conn, EFFECTS) == list(range(10))

    def test_effect_and_acks_commit_together_in_tasks(self, client, database, conn):
        async def handle(batch):
            async with batch.transaction() as mine:
                await mine.cursor().executemany(
                    "insert into effects values (%s)", [[job.payload] for job in batch]
                )
                if batch[0].attempt == 1:
                    raise ValueError("boom")

        client.enqueue_many("q", list(range(10)))
        report = run_async(database, {"q": BatchConsumer(handle)})
        assert report == Report(claimed=20, acked=10, retried=10)
        assert scalar(conn, EFFECTS) == list(range(10))

    def test_failed_second_transaction_keeps_the_acks(self, client):
        def handle(batch):
            with batch.transaction():
                pass
            with pytest.raises(LeaseLost), batch.transaction():
                pass
            finished.append(len(batch))

        finished = []
        client.enqueue_many("q", [1, 2])
        report = Worker(client, {"q": BatchConsumer(handle)}).run(until_idle=True)
        assert (report, finished) == (Report(claimed=2, acked=2), [2])

    def test_one_lost_lease_rolls_all_back(self, client, conn):
        seen = []

        def handle(batch):
            stolen = batch[0].token == 1
            try:
                with batch.transaction() as mine:
                    mine.execute("insert into effects values (%s)", [len(batch)])
                    if stolen:
                        steal(client, batch[1])
            except LeaseLost as error:
                seen.append(str(error.detail))
                raise

        ids = [one.job_id for one in client.enqueue_many("q", [1, 2, 3])]
        report = Worker(client, {"q": BatchConsumer(handle)}, concurrency=1).run(until_idle=True)
        assert seen == [f"job {ids[1]}, token 1"]
        assert (report.acked, report.lost) == (3, 1)
        assert scalar(conn, "select sum(n) from effects") == 3

    def test_one_lost_lease_cancels_no_task(self, client, database):
        async def handle(batch):
            if batch[0].token > 1:
                return
            await asyncio.to_thread(steal, client, batch[1])
            while not batch[1].lost.is_set():
                await asyncio.sleep(0.01)

        client.enqueue_many("q", [1, 2, 3], visibility_timeout=timedelta(seconds=3))
        report = run_async(database, {"q": BatchConsumer(handle)}, concurrency=1)
        assert (report.acked, report.lost, report.retried) == (3, 1, 0)

    def test_stop_releases_unstarted_batches(self, client):
        gate = threading.Event()
        started = threading.Event()

        def handle(batch):
            started.set()
            assert gate.wait(WAIT_TIMEOUT)

        client.enqueue_many("q", list(range(40)))
        worker = Worker(client, {"q": BatchConsumer(handle, size=10)}, concurrency=1)
        with running(worker) as future:
            assert started.wait(WAIT_TIMEOUT)
            worker.stop()
            wait_until(lambda: worker.report.claimed - worker.report.released <= 10, WAIT_TIMEOUT)
            gate.set()
            report = future.result(WAIT_TIMEOUT)
        assert report.acked == 10
        assert report.left == 0
        assert client.queue_stats("q").ready == 30


class TestValidation:
    @pytest.mark.parametrize("kind", [Consumer, BatchConsumer])
    @pytest.mark.parametrize(
        "options",
        [
            {"weight": 0},
            {"weight": -1},
            {"weight": float("inf")},
            {"weight": float("nan")},
            {"limit": 0},
            {"timeout": timedelta(0)},
        ],
    )
    def test_numbers(self, kind, options):
        with pytest.raises(InvalidArgument):
            kind(print, **options)

    @pytest.mark.parametrize(
        "options", [{"timeout": 5}, {"dead_letter_on": (1,)}, {"dead_letter_on": (int,)}]
    )
    def test_types(self, options):
        with pytest.raises(TypeError):
            Consumer(print, **options)

    def test_sizes(self):
        with pytest.raises(InvalidArgument):
            BatchConsumer(print, size=0)

    def test_coroutines_in_threads(self, client):
        async def handle(_): ...

        for consumer in (Consumer(handle), BatchConsumer(handle)):
            with pytest.raises(TypeError, match="requires an AsyncWorker"):
                Worker(client, {"q": consumer})


def test_a_worker_alternates_between_groups_under_round_robin(client):
    client.create_queue("fair", max_running=1, options={"group_order": "round_robin"})
    client.enqueue_many("fair", list(range(6)), group_keys=list("bbbbaa"))
    started = []
    Worker(client, {"fair": lambda job: started.append(job.payload)}).run(until_idle=True)
    assert started == [0, 4, 1, 5, 2, 3]
