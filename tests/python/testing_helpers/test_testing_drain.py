"""`drain` and `async_drain` of pgq_sql.testing."""

import asyncio
import threading
from datetime import timedelta

import psycopg_pool
import pytest

from pgq_sql import (
    AsyncClient,
    Client,
    DeadLetter,
    InvalidArgument,
    QueueNotFound,
    Retry,
    Snooze,
    Worker,
)
from pgq_sql.testing import Drained, Runaway, _inline, async_drain, drain
from support.postgres.servers import wait_until
from support.worker.workers import WAIT_TIMEOUT, Record, states, steal

pytestmark = pytest.mark.usefixtures("no_thread_left")

HOUR = timedelta(hours=1)


@pytest.fixture
def client(client):
    client.alter_queue("q", max_attempts=3)
    return client


def outcomes(drained):
    return [run.outcome for run in drained.runs]


def fail(job):
    raise ValueError("not today")


class TestDrain:
    def test_runs_ready_jobs_in_order(self, client):
        for priority, payload in enumerate(["low", "middle", "high"]):
            client.enqueue("q", payload, priority=priority)
        record = Record()
        drained = drain(client, {"q": record})
        assert record.payloads == ["high", "middle", "low"]
        assert drained.acked == 3
        assert [run.job for run in drained.runs] == record.jobs
        assert [job.state for job in client.list_jobs()] == ["done"] * 3

    def test_runs_in_calling_thread(self, client):
        client.enqueue("q")
        threads = []
        drain(client, {"q": lambda _: threads.append(threading.current_thread())})
        assert threads == [threading.current_thread()]

    def test_runs_jobs_enqueued_by_handlers(self, client):
        client.create_queue("next")
        client.enqueue("q", "first")
        record = Record()
        drained = drain(
            client, {"next": record, "q": lambda job: client.enqueue("next", job.payload)}
        )
        assert [run.job.queue for run in drained.runs] == ["q", "next"]
        assert record.payloads == ["first"]

    def test_ignores_other_queues(self, client, conn):
        client.create_queue("other")
        client.enqueue("other")
        assert drain(client, {"q": Record()}) == Drained()
        assert states(conn) == [("ready", 0)]

    @pytest.mark.parametrize(
        ("raised", "outcome", "state"),
        [
            (ValueError("no"), "retried", "scheduled"),
            (Retry(HOUR, "later"), "retried", "scheduled"),
            (DeadLetter("never"), "dead", "dead"),
            (Snooze(HOUR), "released", "scheduled"),
        ],
        ids=lambda value: type(value).__name__ if isinstance(value, Exception) else None,
    )
    def test_outcomes_match_worker(self, client, raised, outcome, state):
        def handle(job):
            raise raised

        results = []
        for run in (drain, lambda *given: Worker(*given).run(until_idle=True)):
            job_id = client.enqueue("q", retry_delay=HOUR, retry_max_delay=HOUR).job_id
            report = run(client, {"q": handle})
            assert getattr(report, outcome) == 1
            job = client.get_job(job_id)
            assert job is not None
            error = (job.last_error or "").partition("\n")[0]
            results.append((job.state, job.attempt, job.reason, error))
        by_drain, by_worker = results
        assert by_drain == by_worker
        assert by_drain[0] == state

    def test_the_last_attempt(self, client):
        client.enqueue("q", max_attempts=1)
        drained = drain(client, {"q": fail})
        assert drained.dead == 1
        (run,) = drained.runs
        assert isinstance(run.exception, ValueError)
        assert run.error is not None
        assert run.error.startswith("ValueError: not today\n")

    def test_payload_comes_from_the_database(self, client):
        payload = {"names": ["ada"]}
        client.enqueue("q", payload)
        payload["names"].append("bob")
        record = Record()
        drain(client, {"q": record})
        assert record.payloads == [{"names": ["ada"]}]

    def test_ignores_scheduled_jobs(self, client, conn):
        client.enqueue("q", delay=HOUR)
        client.enqueue("q")
        assert outcomes(drain(client, {"q": fail})) == ["retried"]
        assert states(conn) == [("scheduled", 0), ("scheduled", 1)]

    def test_with_scheduled(self, client):
        client.create_queue("other")
        client.enqueue("q", "in two hours", delay=2 * HOUR)
        client.enqueue("other", "in an hour", delay=HOUR)
        client.enqueue("q", "now")
        record = Record()
        drain(client, {"q": record, "other": record}, with_scheduled=True)
        assert record.payloads == ["now", "in an hour", "in two hours"]

    def test_with_scheduled_exhausts_retries(self, client):
        client.enqueue("q")
        drained = drain(client, {"q": fail}, with_scheduled=True)
        assert outcomes(drained) == ["retried", "retried", "dead"]
        assert [run.job.attempt for run in drained.runs] == [1, 2, 3]
        assert (drained.retried, drained.dead, drained.acked) == (2, 1, 0)

    def test_ignores_paused_queues(self, client):
        client.enqueue_many("q", [1, 2], delays=[None, HOUR])
        client.pause_queue("q")
        assert drain(client, {"q": Record()}, with_scheduled=True) == Drained()

    def test_undecodable_job_is_not_run(self, client, conn):
        conn.execute("select pgq_sql.enqueue('q', ('1' || repeat('0', 5000))::jsonb)")
        client.enqueue("q", "valid")
        record = Record()
        drained = drain(client, {"q": record}, limit=2)
        assert outcomes(drained) == ["retried", "acked"]
        assert drained.runs[0].error.startswith("cannot decode the payload")
        assert record.payloads == ["valid"]

    def test_limit(self, client, conn):
        client.enqueue_many("q", [1, 2, 3])
        assert drain(client, {"q": Record()}, limit=2).acked == 2
        assert states(conn) == [("ready", 0)]
        assert drain(client, {"q": Record()}, limit=0) == Drained()
        with pytest.raises(ValueError, match="limit must be at least 0, not -1"):
            drain(client, {"q": Record()}, limit=-1)

    def test_runaway(self, client, conn, monkeypatch):
        monkeypatch.setattr(_inline, "MAX_RUNS", 3)
        client.enqueue_many("q", [1, 2, 3])
        assert drain(client, {"q": Record()}).acked == 3
        client.enqueue("q")
        with pytest.raises(Runaway, match="job 7 in queue q is still ready after 3 runs"):
            drain(client, {"q": lambda _: client.enqueue("q")})
        assert states(conn) == [("ready", 0)]

    def test_reraise(self, client, conn):
        client.enqueue_many("q", [1, 2])
        with pytest.raises(ValueError, match="not today"):
            drain(client, {"q": fail}, reraise=True)
        assert sorted(states(conn)) == [("ready", 0), ("scheduled", 1)]

    @pytest.mark.parametrize("control", [Retry(HOUR), DeadLetter(), Snooze(HOUR)])
    def test_control_exceptions_are_not_reraised(self, client, control):
        client.enqueue("q")

        def handle(job):
            raise control

        (run,) = drain(client, {"q": handle}, reraise=True).runs
        assert run.exception is control

    @pytest.mark.parametrize("kind", [KeyboardInterrupt, pytest.fail.Exception])
    def test_base_exceptions_propagate(self, client, conn, kind):
        client.enqueue("q")

        def handle(job):
            raise kind("stop here")

        with pytest.raises(kind):
            drain(client, {"q": handle})
        assert states(conn) == [("scheduled", 1)]

    def test_lost_jobs(self, client):
        client.enqueue_many("q", ["stolen", "cancelled"])

        def handle(job):
            if job.payload == "stolen" and job.attempt == 1 and job.token == 1:
                steal(client, job)
            elif job.payload == "cancelled":
                client.cancel(job.job_id)

        drained = drain(client, {"q": handle})
        assert sorted(outcomes(drained)) == ["acked", "lost", "lost"]
        assert (drained.acked, drained.lost) == (1, 2)

    def test_a_lease_is_renewed(self, client):
        client.enqueue("q", visibility_timeout=timedelta(seconds=2))

        def handle(job):
            def renewed():
                found = client.get_job(job.job_id)
                assert found is not None
                assert found.lease_until is not None
                return found.lease_until > job.lease_until

            wait_until(renewed, WAIT_TIMEOUT)

        assert drain(client, {"q": handle}).acked == 1

    def test_on_a_pool_of_one(self, database, client):
        client.enqueue("q")
        with psycopg_pool.ConnectionPool(database, min_size=1, max_size=1) as pool:
            own = Client(pool)
            assert drain(own, {"q": lambda _: own.list_jobs()}).acked == 1

    def test_job_transaction(self, client, conn):
        conn.execute("create table effect (payload jsonb)")
        client.enqueue_many("q", ["kept", "undone"])

        def handle(job):
            with job.transaction() as own:
                own.execute("insert into effect values (to_jsonb(%s::text))", [job.payload])
                if job.payload == "undone":
                    raise DeadLetter("no")
            raise ValueError("too late to matter")

        drained = drain(client, {"q": handle})
        assert [(run.outcome, run.error) for run in drained.runs] == [
            ("acked", None),
            ("dead", "no"),
        ]
        assert conn.execute("select payload from effect").fetchall() == [("kept",)]

    def test_validates_like_worker(self, client):
        async def handle(job): ...

        with pytest.raises(InvalidArgument, match="handlers must not be empty"):
            drain(client, {})
        with pytest.raises(TypeError, match="requires an AsyncWorker"):
            drain(client, {"q": handle})
        with pytest.raises(QueueNotFound):
            drain(client, {"unknown": Record()})

    def test_repr(self, client):
        client.enqueue_many("q", [1, 2])
        handlers = {"q": lambda job: fail(job) if job.payload == 2 else None}
        assert repr(drain(client, handlers)) == (
            "<Drained: job 1 in queue q, attempt 1: acked;"
            " job 2 in queue q, attempt 1: retried: ValueError: not today>"
        )
        assert repr(Drained()) == "<Drained: no job was ready>"


class TestResults:
    @pytest.fixture(autouse=True)
    def keep(self, client):
        client.alter_queue("q", keep_done=HOUR, max_payload=100)

    def result(self, client):
        job = client.get_job(1)
        assert job is not None
        assert job.state == "done"
        return job.result

    def test_is_stored(self, client):
        client.enqueue("q")
        assert drain(client, {"q": lambda _: {"sent": 1}}).acked == 1
        assert self.result(client) == {"sent": 1}

    @pytest.mark.parametrize(
        ("result", "why"),
        [
            ({"a": [()]}, "not JSON serializable: $.a[0]: tuple is not JSON"),
            ("x" * 101, "too large"),
        ],
    )
    def test_is_dropped(self, client, caplog, result, why):
        client.enqueue("q")
        assert drain(client, {"q": lambda _: result}).acked == 1
        assert self.result(client) is None
        assert f"job 1 in queue q: result dropped: {why}" in caplog.messages


class TestAsyncDrain:
    def test_runs_coroutines_in_their_loop(self, database, client):
        client.enqueue_many("q", ["first", "later"], delays=[None, HOUR])
        seen = []

        async def test():
            loop = asyncio.get_running_loop()

            async def handle(job):
                await asyncio.sleep(0)
                seen.append((job.payload, asyncio.get_running_loop() is loop))
                if job.payload == "later":
                    async with job.transaction():
                        pass
                    raise DeadLetter("never")

            async with AsyncClient(database) as own:
                return await async_drain(own, {"q": handle}, with_scheduled=True)

        drained = asyncio.run(test())
        assert seen == [("first", True), ("later", True)]
        assert outcomes(drained) == ["acked", "acked"]

    def test_reraise(self, database, client, conn):
        client.enqueue("q")

        async def handle(job):
            raise ValueError("not today")

        async def test():
            async with AsyncClient(database) as own:
                await async_drain(own, {"q": handle}, reraise=True)

        with pytest.raises(ValueError, match="not today"):
            asyncio.run(test())
        assert states(conn) == [("scheduled", 1)]
