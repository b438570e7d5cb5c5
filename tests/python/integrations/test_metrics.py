"""The Prometheus metrics of pgq_sql.metrics."""

import asyncio
import logging
import os
import re
import signal
import socket
import subprocess
import sys
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import timedelta
from unittest.mock import Mock

import pytest
from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.parser import text_string_to_metric_families
from psycopg.conninfo import conninfo_to_dict, make_conninfo

from pgq_sql import (
    AsyncClient,
    AsyncWorker,
    BatchConsumer,
    Client,
    DeadLetter,
    Snooze,
    Worker,
)
from pgq_sql.client._sync.connector import Connector
from pgq_sql.metrics import JOB_SECONDS, QueueMetrics, WorkerMetrics, timed
from pgq_sql.testing import drain
from support.postgres.servers import ROOT, wait_for_lock, wait_until
from support.worker.workers import WAIT_TIMEOUT, Record

GUIDE = ROOT / "docs" / "howto" / "metrics.md"
REFERENCE = ROOT / "docs" / "reference" / "monitoring.md"
HOUR = timedelta(hours=1)


def registry(*collectors):
    """Return a new registry that behaves like the default one."""
    made = CollectorRegistry(auto_describe=True)
    for collector in collectors:
        made.register(collector)
    return made


def scraped(scrape):
    """Scrape the registry and return a mapping from `name{labels}` to value."""
    samples = {}
    for family in text_string_to_metric_families(generate_latest(scrape).decode()):
        for one in family.samples:
            labels = ",".join(f"{name}={value}" for name, value in one.labels.items())
            samples[f"{one.name}{{{labels}}}" if labels else one.name] = one.value
    return samples


def timings(queue):
    """Return the samples of pgq_job_seconds for one queue."""
    return {
        name.removeprefix("pgq_job_seconds_").replace(f"queue={queue}", ""): value
        for name, value in scraped(registry(JOB_SECONDS)).items()
        if f"queue={queue}" in name
    }


class TestQueues:
    def test_all_states(self, client):
        client.create_queue("empty")
        client.pause_queue("empty")
        client.enqueue_many("q", ["runs", "dies"], priorities=[9, 9])
        _, dying = client.claim("q", "me", 2)
        client.dead_letter(dying.job_id, dying.token)
        client.suspend(client.enqueue("q").job_id)
        client.enqueue_many("q", [1, 2, 3])
        client.enqueue("q", delay=HOUR)
        before = client.queue_stats("q").oldest_ready
        samples = scraped(registry(QueueMetrics(client)))
        late = timedelta(seconds=samples.pop("pgq_oldest_ready_seconds{queue=q}"))
        after = client.queue_stats("q").oldest_ready
        assert before is not None
        assert after is not None
        assert before < late < after
        assert samples.pop("pgq_last_dead_timestamp_seconds{queue=q}") > 0
        stalls = [samples.pop(name) for name in list(samples) if name.startswith("pgq_stall")]
        assert stalls == [0] * 12
        assert samples == {
            "pgq_up": 1,
            **{
                f"pgq_substate_jobs{{queue={queue},substate={substate}}}": 0
                for queue in ("q", "empty")
                for substate in ("retrying", "sleeping", "awaiting_signal")
            },
            **{f"pgq_substate_jobs_exact{{queue={queue}}}": 1 for queue in ("q", "empty")},
            **{f"pgq_retrying_attempts{{queue={queue}}}": 0 for queue in ("q", "empty")},
            "pgq_dead_total{queue=q}": 1,
            "pgq_dead_total{queue=empty}": 0,
            "pgq_last_dead_timestamp_seconds{queue=empty}": 0,
            "pgq_jobs{queue=q,state=ready}": 3,
            "pgq_jobs{queue=q,state=scheduled}": 1,
            "pgq_jobs{queue=q,state=waiting}": 0,
            "pgq_jobs{queue=q,state=suspended}": 1,
            "pgq_jobs{queue=q,state=running}": 1,
            "pgq_jobs{queue=q,state=dead}": 1,
            "pgq_jobs_exact{queue=q}": 1,
            "pgq_paused{queue=q}": 0,
            **{
                f"pgq_jobs{{queue=empty,state={state}}}": 0
                for state in ("ready", "scheduled", "waiting", "suspended", "running", "dead")
            },
            "pgq_jobs_exact{queue=empty}": 1,
            "pgq_oldest_ready_seconds{queue=empty}": 0,
            "pgq_paused{queue=empty}": 1,
        }

    def test_substates_are_also_counted_in_their_state(self, client):
        client.enqueue_many("q", range(6))
        for number, job in enumerate(client.claim("q", "me", 6)):
            if number < 3:
                client.retry(job.job_id, job.token, "no", delay=HOUR)
            else:
                client.wait_for(job.job_id, job.token, "paid")
        samples = scraped(registry(QueueMetrics(client)))
        (counts,) = client.count_substates("q")
        assert (counts.retrying, counts.awaiting_signal) == (3, 3)
        for name in "retrying", "sleeping", "awaiting_signal":
            assert samples[f"pgq_substate_jobs{{queue=q,substate={name}}}"] == getattr(counts, name)
        assert sum(value for name, value in samples.items() if name.startswith("pgq_jobs{")) == 6

    @pytest.mark.parametrize("capability", ["worker", "observer"])
    def test_named_limits(self, client, as_role, capability):
        client.set_limit("llm/tokens", 1000, HOUR)
        client.set_limit("idle", 5, HOUR)
        client.alter_queue("q", limits=["llm/tokens"])
        client.enqueue("q", headers={"cost": {"llm/tokens": 300}})
        client.claim("q", "me")
        client.pause_limit("idle")
        info = as_role(capability).info
        with Client(make_conninfo(info.dsn, password=info.password)) as own:
            samples = scraped(registry(QueueMetrics(own)))
        assert {name: value for name, value in samples.items() if "pgq_limit" in name} == {
            "pgq_limit_amount{limit=idle}": 5,
            "pgq_limit_used{limit=idle}": 0,
            "pgq_limit_paused{limit=idle}": 1,
            "pgq_limit_amount{limit=llm/tokens}": 1000,
            "pgq_limit_used{limit=llm/tokens}": 300,
            "pgq_limit_paused{limit=llm/tokens}": 0,
        }

    def test_inexact_count(self, client):
        client.enqueue_many("q", 10_001 * [None])
        samples = scraped(registry(QueueMetrics(client)))
        assert samples["pgq_jobs_exact{queue=q}"] == 0
        assert samples["pgq_jobs{queue=q,state=ready}"] == 10_000

    def test_one_statement_for_all_queues(self, client, monkeypatch):
        for number in range(20):
            client.create_queue(f"q{number}")
        send = Mock(side_effect=client._database._own_rows)
        monkeypatch.setattr(client._database, "_own_rows", send)
        samples = scraped(registry(QueueMetrics(client)))
        assert len([name for name in samples if "paused" in name]) == 21
        assert send.call_count == 5  # the others read the stalls, crashes, limits and shards

    def test_observer_role_can_scrape(self, as_role):
        observer = as_role("observer").info
        dsn = make_conninfo(observer.dsn, password=observer.password)
        with Client(dsn) as client:
            assert scraped(registry(QueueMetrics(client)))["pgq_up"] == 1

    def test_missing_capability(self, as_role, client, caplog):
        caplog.set_level(logging.INFO, "pgq_sql")
        producer = as_role("producer").info
        with Client(make_conninfo(producer.dsn, password=producer.password)) as denied:
            scrape = registry(QueueMetrics(denied))
            assert scraped(scrape) == scraped(scrape) == {"pgq_up": 0}
            client.grant_access(producer.user, "observer")
            assert scraped(scrape)["pgq_up"] == 1
        denial, end = caplog.messages
        assert denial.startswith("the role lacks the observer capability (see grant_access): ")
        assert end.startswith("calls are no longer denied")

    def test_missing_schema(self, empty_database):
        with Client(empty_database, schema='odd "%s"') as client:
            assert scraped(registry(QueueMetrics(client))) == {"pgq_up": 0}

    def test_database_unavailable(self, tmp_path, caplog):
        caplog.set_level(logging.DEBUG, "pgq_sql")
        with Client(f"host={tmp_path}") as client:
            scrape = registry(QueueMetrics(client))
            assert not caplog.records  # registration runs no query
            for _ in range(3):
                assert scraped(scrape) == {"pgq_up": 0}
        assert scraped(scrape) == {"pgq_up": 0}  # the client is closed
        levels = [(record.name, record.levelname) for record in caplog.records]
        expected = ["WARNING", "DEBUG", "DEBUG", "WARNING"]  # the closed client is a new cause
        assert levels == [("pgq_sql.metrics", level) for level in expected]

    def test_database_recovers(self, tmp_path, client, admin):
        scrape = registry(QueueMetrics(client))
        assert scraped(scrape)["pgq_up"] == 1
        with pytest.MonkeyPatch.context() as patch:
            unreachable = Connector(f"host={tmp_path}").open
            patch.setattr(client._database.source, "_new_connection", unreachable)
            admin.execute(
                "select pg_terminate_backend(pid, 10000) from pg_stat_activity"
                " where datname = current_database() and application_name = 'pgq_sql'"
            )
            assert scraped(scrape) == {"pgq_up": 0}
        assert scraped(scrape)["pgq_up"] == 1

    def test_scrape_waits_for_no_lock(self, client, connect):
        with connect(autocommit=False) as busy, ThreadPoolExecutor(1) as other:
            client.enqueue("q", conn=busy)
            client.pause_queue("q", conn=busy)
            # Add a second session that waits for the first one's lock.
            with connect() as waiting:
                end = other.submit(waiting.execute, "select pgq_sql.pause_queue('q')")
                with connect() as watch:
                    wait_for_lock(watch, waiting.info.backend_pid, WAIT_TIMEOUT)
                assert scraped(registry(QueueMetrics(client)))["pgq_paused{queue=q}"] == 0
                busy.rollback()
                end.result(WAIT_TIMEOUT)

    def test_concurrent_scrapes(self, client):
        scrape = registry(QueueMetrics(client))
        with ThreadPoolExecutor(20) as pool:
            assert all(one["pgq_up"] == 1 for one in pool.map(lambda _: scraped(scrape), range(20)))

    def test_rejects_async_client(self, database):
        wrong = AsyncClient(database)
        with pytest.raises(TypeError, match="not AsyncClient"):
            QueueMetrics(wrong)

    def test_names_are_known_before_a_scrape(self, tmp_path):
        scrape = registry(QueueMetrics(Client(f"host={tmp_path}")))
        with pytest.raises(ValueError, match="pgq_jobs"):
            scrape.register(QueueMetrics(Client(f"host={tmp_path}")))


class TestWorkers:
    def test_outcomes(self, client):
        def handle(job):
            match job.payload:
                case "dead":
                    raise DeadLetter
                case "snooze":
                    raise Snooze(HOUR)
                case "retry" if job.attempt == 1:
                    raise ValueError

        client.alter_queue("q", retry_delay=timedelta(0))
        client.enqueue_many("q", ["fine", "dead", "snooze", "retry"])
        other = Worker(client, {"q": Record()})
        worker = Worker(client, {"q": handle})
        scrape = registry(WorkerMetrics(worker, other))
        assert set(scraped(scrape).values()) == {0}
        worker.run(until_idle=True)
        client.enqueue("q")
        other.run(until_idle=True)
        assert scraped(scrape) == {
            "pgq_worker_claimed_total": 6,
            "pgq_worker_jobs_total{outcome=acked}": 3,
            "pgq_worker_jobs_total{outcome=retried}": 1,
            "pgq_worker_jobs_total{outcome=dead}": 1,
            "pgq_worker_jobs_total{outcome=released}": 1,
            "pgq_worker_jobs_total{outcome=cancelled}": 0,
            "pgq_worker_jobs_total{outcome=lost}": 0,
            "pgq_worker_lost_leases_total": 0,
        }

    @pytest.mark.parametrize("waits", [False, True], ids=["at the ack", "at a renewal"])
    @pytest.mark.parametrize(("cancels", "leases"), [(True, 0), (False, 1)])
    def test_a_cancel_is_no_lost_lease(self, client, waits, cancels, leases):
        def handle(job):
            if cancels:
                client.cancel(job.job_id)
            else:
                client.release(job.job_id, job.token, delay=HOUR)
            assert not waits or job.lost.wait(30)

        client.enqueue("q")
        worker = Worker(client, {"q": handle}, renew_interval=timedelta(seconds=0.05 + (not waits)))
        worker.run(until_idle=True)
        found = scraped(registry(WorkerMetrics(worker)))
        assert found["pgq_worker_jobs_total{outcome=lost}"] == 1
        assert found["pgq_worker_lost_leases_total"] == leases

    def test_async_worker(self, database):
        async def handle(job):
            await asyncio.sleep(0)

        async def main():
            async with AsyncClient(database) as client:
                await client.create_queue("q")
                await client.enqueue("q")
                worker = AsyncWorker(client, {"q": handle})
                await worker.run(until_idle=True)
                return scraped(registry(WorkerMetrics(worker)))

        assert asyncio.run(main())["pgq_worker_jobs_total{outcome=acked}"] == 1


class TestTimed:
    def test_counts_every_call(self, client):
        @timed
        def handle(job):
            if job.attempt == 1:
                raise ValueError
            return 7

        client.create_queue("again", retry_delay=timedelta(0))
        client.enqueue("again")
        assert drain(client, {"again": handle}).acked == 1
        assert timings("again")["count{}"] == 2

    def test_an_outcome_in_a_group_is_like_a_bare_one(self, client):
        @timed
        def handle(job):
            raise ExceptionGroup("one", [Snooze(HOUR)]) if job.payload else Snooze(HOUR)

        client.create_queue("wrapped")
        client.enqueue_many("wrapped", [False, True])
        assert drain(client, {"wrapped": handle}).released == 2
        assert timings("wrapped")["count{}"] == 2

    def test_duration(self, client):
        client.create_queue("slow")
        client.enqueue("slow")
        drain(client, {"slow": timed(lambda _: threading.Event().wait(0.2))})
        measured = timings("slow")
        assert measured["sum{}"] >= 0.2
        assert measured["bucket{le=0.1,}"] == 0
        assert measured["bucket{le=+Inf,}"] == measured["count{}"] == 1

    def test_a_coroutine(self, database):
        async def handle(job):
            await asyncio.sleep(0.1)

        async def main():
            async with AsyncClient(database) as client:
                await client.create_queue("later")
                await client.enqueue_many("later", [1, 2])
                await AsyncWorker(client, {"later": timed(handle)}).run(until_idle=True)

        asyncio.run(main())
        measured = timings("later")
        assert measured["count{}"] == 2
        assert measured["sum{}"] >= 0.2  # includes the time spent awaiting

    def test_a_batch_is_one_run(self, client):
        client.create_queue("batch")
        client.enqueue_many("batch", [1, 2, 3])

        def handle(batch):
            assert len(batch) == 3

        consumer = BatchConsumer(timed(handle), size=3)
        assert Worker(client, {"batch": consumer}).run(until_idle=True).acked == 3
        assert timings("batch")["count{}"] == 1


def test_the_guides_example(client, database, tmp_path):
    """The example exports exactly the metrics that the reference lists for one server."""
    text = GUIDE.read_text()
    (example,) = re.findall(r"^```python\n# work.py\n(.*?)^```", text, re.MULTILINE | re.DOTALL)
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    (tmp_path / "work.py").write_text(example.replace("9464", str(port)))
    client.create_queue("failed")
    client.set_limit("smtp", 100, HOUR)
    client.create_queue("emails", dead_letter_queue="failed", limits=["smtp"])
    client.enqueue("emails", {"to": "ada"})
    exported = set()

    def acked():
        with suppress(OSError), urllib.request.urlopen(f"http://127.0.0.1:{port}") as response:
            families = list(text_string_to_metric_families(response.read().decode()))
            exported.update(
                f"{one.name}{{{','.join(one.labels)}}}" if one.labels else one.name
                for family in families
                for one in family.samples
                if one.name.startswith("pgq_") and not one.name.endswith(("_created", "_bucket"))
            )
            return any(s.value == 1 for f in families for s in f.samples if "acked" in str(s))
        return False

    working = subprocess.Popen(
        [sys.executable, "-X", "dev", "work.py"],
        cwd=tmp_path,
        env={**os.environ, "PGQ_DSN": database},
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    try:
        wait_until(acked, WAIT_TIMEOUT, message="the metric of the job")
        working.send_signal(signal.SIGTERM)
        out, err = working.communicate(timeout=WAIT_TIMEOUT)
    finally:
        working.kill()
        working.wait()
    assert (working.returncode, out, err) == (0, "ada\n", "")
    names = {re.sub(r"_(count|sum)(?=\{)", "", name) for name in exported}
    listed = re.findall(r"(?m)^\| `(pgq_[^`]*)` \|(?!.*Only on a \[router)", REFERENCE.read_text())
    # This metric has a series only while a job crashes; see test_max_crashes.py.
    assert names | {"pgq_crashing_jobs{queue,task}"} == set(listed)


def test_a_denied_renewal_is_not_an_outage(client, role, caplog):
    def handle(job):
        client.revoke_access(user, "worker")
        wait_until(lambda: "lacks the worker capability" in caplog.text, WAIT_TIMEOUT)
        wait_until(lambda: "lacks the worker" in " ".join(worker.health().problems), WAIT_TIMEOUT)
        client.grant_access(user, "worker")

    dsn = role()
    user = conninfo_to_dict(dsn)["user"]
    client.grant_access(user, "worker")
    client.enqueue("q")
    with Client(dsn) as own:
        worker = Worker(
            own, {"q": handle}, concurrency=1, renew_interval=timedelta(milliseconds=50)
        )
        assert worker.run(until_idle=True).acked == 1
    assert "unavailable" not in caplog.text
