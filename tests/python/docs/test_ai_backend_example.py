"""Runs examples/ai_backend with two default workers and its mock provider.

The checks use the database's times of the claims, because a busy machine delays requests.
"""

import random
import sys
import threading
from collections import Counter
from contextlib import ExitStack
from dataclasses import dataclass
from datetime import datetime, timedelta
from http import HTTPStatus
from importlib import import_module

import pytest

from pgq_sql.tasks import current_job
from support.postgres.servers import ROOT, wait_until
from support.postgres.sql import scalar
from support.worker.workers import PROGRAM_TIMEOUT, running

WINDOW = timedelta(milliseconds=300)
REQUESTS, TOKENS = 10, 2000
"""The limits per `WINDOW`, which replace the example's so that the test is quick."""


@dataclass(frozen=True)
class Call:
    claimed_at: datetime
    tenant: str
    prompt: str


class Service:
    """The example, with a record of its calls and a provider that the test can make fail."""

    def __init__(self, backend, provider, monkeypatch):
        self.backend, self.complete, self.respond = backend, backend.complete, provider.respond
        self.calls, self.answered, self.failures, self.keys = [], [], {}, {}
        self.active, self.peak = Counter(), Counter()
        self.lock, self.gate = threading.Lock(), threading.Event()
        monkeypatch.setattr(backend, "complete", self.recorded_complete)
        monkeypatch.setattr(provider, "respond", self.respond_or_fail)

    def recorded_complete(self, tenant, prompt):
        with self.lock:
            self.calls.append(Call(current_job().observed_at, tenant, prompt))
            self.active[tenant] += 1
            self.peak |= self.active
        try:
            assert self.gate.wait(PROGRAM_TIMEOUT)
            return self.complete(tenant, prompt)
        finally:
            with self.lock:
                self.active[tenant] -= 1

    def respond_or_fail(self, key, prompt):
        self.keys[prompt] = key
        status, text = self.failures.get(prompt) or self.respond(key, prompt)
        if status == HTTPStatus.OK:
            self.answered.append(prompt)
        return status, text

    def claims(self, tenant):
        calls = [call for call in self.calls if call.tenant == tenant]
        return sorted(calls, key=lambda call: call.claimed_at)


@pytest.fixture
def service(database, monkeypatch):
    monkeypatch.setenv("PGQ_DSN", database)
    monkeypatch.syspath_prepend(ROOT / "examples/ai_backend")
    backend, mock = import_module("backend"), import_module("provider")
    del sys.modules["backend"], sys.modules["provider"]
    # The test checks the limits itself.
    monkeypatch.setattr(mock, "REQUESTS", 1000)
    monkeypatch.setattr(mock, "LATENCY", 0.01)
    with ExitStack() as stack:
        client = stack.enter_context(backend.client)
        provider = stack.enter_context(mock.Provider(0))
        threading.Thread(target=provider.serve_forever, args=[0.05], daemon=True).start()
        stack.callback(provider.shutdown)
        monkeypatch.setenv("PROVIDER_URL", f"http://127.0.0.1:{provider.server_port}")
        monkeypatch.setenv("no_proxy", "127.0.0.1")
        backend.tasks.create_queues()
        for account in (backend.SHARED, *backend.OWN_ACCOUNTS.values()):
            monkeypatch.setenv(account.key_variable, f"{account.queue}\n")
            client.set_limit(account.requests.name, REQUESTS, WINDOW)
            client.set_limit(account.tokens.name, TOKENS, WINDOW)
        service = Service(backend, provider, monkeypatch)
        for _ in range(2):
            stack.enter_context(running(backend.tasks.worker(["llm.*"])))
        stack.callback(service.gate.set)
        yield service


def wait(condition):
    wait_until(condition, PROGRAM_TIMEOUT)


def test_tenants_share_a_provider(service, conn):
    backend, client, rng = service.backend, service.backend.client, random.Random(14)
    sizes = {"large": 30, "failing": 8, "acme": 12} | {f"small{i}": 5 for i in range(5)}
    documents = {
        tenant: [f"{tenant} document {i}" + " word" * rng.choice([0, 0, 20, 400]) for i in range(n)]
        for tenant, n in sizes.items()
    }
    retried, rejected = documents["failing"][:3], documents["failing"][3]
    service.failures = dict.fromkeys(retried, (HTTPStatus.INTERNAL_SERVER_ERROR, ""))
    service.failures[rejected] = (HTTPStatus.BAD_REQUEST, "")

    # A question passes all of its tenant's documents, except the three that are already claimed.
    batches = {"large": backend.submit_batch("large", documents["large"])}
    wait(lambda: service.active["large"] >= 3)
    question = backend.submit_question("large", "urgent")
    for tenant in list(sizes)[1:]:
        batches[tenant] = backend.submit_batch(tenant, documents[tenant])
    service.gate.set()
    assert question.result(PROGRAM_TIMEOUT) == "urgent"
    claimed_at = next(call.claimed_at for call in service.calls if call.prompt == "urgent")
    assert sum(call.claimed_at < claimed_at for call in service.claims("large")) == 3

    # A tenant's other documents run while three keep failing, and its progress counts a dead one.
    failing = batches["failing"].job_id
    wait(lambda: backend.progress(failing) == {"total": 8, "unfinished": 3, "failed": 1})
    service.failures |= dict.fromkeys(retried, (HTTPStatus.BAD_REQUEST, ""))

    # Each document that has not failed is summarized exactly once.
    for tenant, batch in batches.items():
        assert batch.result(PROGRAM_TIMEOUT) == [
            None if text in service.failures else f"{tenant} document {i}"
            for i, text in enumerate(documents[tenant])
        ]
    assert max(Counter(service.answered).values()) == 1
    assert service.peak["large"] == max(service.peak.values()) == 3

    # Retry-After pauses all tenants of the shared account, but not the one with its own.
    service.failures["throttled"] = (HTTPStatus.TOO_MANY_REQUESTS, "3600")
    throttled = backend.submit_question("small0", "throttled")
    wait(lambda: any(limit.paused for limit in client.limits()))
    (paused,) = [limit for limit in client.limits() if limit.paused]
    assert paused.paused_until > scalar(conn, "select now() + interval '50 minutes'")
    held = backend.submit_question("small1", "held")
    assert backend.submit_question("acme", "own key").result(PROGRAM_TIMEOUT) == "own key"
    assert service.keys["own key"] == "Bearer llm.acme"
    del service.failures["throttled"]
    resumed_at = scalar(conn, "select clock_timestamp()")
    client.resume_limit(backend.SHARED.requests.name)
    assert [job.result(PROGRAM_TIMEOUT) for job in (throttled, held)] == ["throttled", "held"]
    assert service.claims("small1")[-1].claimed_at > resumed_at

    # No window exceeds a limit of the shared account.
    shared = [call for call in service.calls if call.tenant != "acme"]
    for first in shared:
        start = first.claimed_at
        window = [call for call in shared if start <= call.claimed_at < start + WINDOW]
        assert len(window) <= REQUESTS
        assert sum(backend.count_tokens(call.prompt) for call in window) <= TOKENS


def test_a_finished_batch_does_not_wait_for_the_next(service):
    backend = service.backend
    first = backend.submit_batch("one", ["first"])
    # One request in an hour holds back the later batch, which is due before the first has ended.
    wait(lambda: service.active["one"] == 1)
    backend.client.set_limit(backend.SHARED.requests.name, 1, timedelta(hours=1))
    backend.submit_batch("one", ["second", "third"])
    service.gate.set()
    assert first.result(PROGRAM_TIMEOUT) == ["first"]


def test_tenants_take_turns_under_a_limit(service):
    backend, requests = service.backend, service.backend.SHARED.requests.name
    # The oldest jobs would take both requests, because their tenant has three slots.
    backend.client.set_limit(requests, 2, timedelta(hours=1))
    backend.client.pause_limit(requests)
    backend.submit_batch("early", ["first", "second", "third"])
    backend.submit_batch("late", ["fourth"])
    backend.client.resume_limit(requests)
    wait(lambda: len(service.calls) == 2)
    assert {call.tenant for call in service.calls} == {"early", "late"}
