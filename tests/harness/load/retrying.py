"""Clients retry their calls over an unreliable network. Each job must take effect exactly once."""

import random
import time
from datetime import timedelta
from functools import partial

import psycopg

from harness.load.actor_pool import ActorPool
from harness.load.client_ledger import QUEUE, ClientLedger, claimer, prepare, read_state
from pgq_sql import Client

DEDUP_WINDOW = timedelta(hours=1)
"""The window outlasts the job, so a resent enqueue is recognized even after the ack."""


class Retrying:
    """One run. All calls go through the proxy. Enqueues carry a dedup key if `keyed` is true."""

    def __init__(self, dsn, proxy, seed, *, keyed=True):
        self.dsn = dsn
        self.proxy = proxy
        self.keyed = keyed
        self.pool = ActorPool(proxy.dsn, seed)
        self.rng = random.Random(f"retrying/{seed}")
        self.ledger = ClientLedger()
        self.repeated = 0
        """Enqueues that were resent because their outcome was unknown."""
        self.faults = 0

    @property
    def enqueued(self):
        return len(self.ledger.committed)

    def run(self, duration):
        """Injects network faults for `duration` seconds and returns the violation counts."""
        with Client(self.proxy.dsn) as client, psycopg.connect(self.dsn, autocommit=True) as conn:
            prepare(conn)
            with self.pool.running({"claimer": (3, claimer(self.ledger, client, max_batch=5))}):
                with self.pool.running({"producer": (3, partial(self._enqueue, client))}):
                    self._inject_faults(time.monotonic() + duration)
                # Most remaining jobs are suspects, which the claimers take one at a time.
                self.pool.wait_until_drained(timeout=900)
            _, effects = read_state(conn)
        return {
            "lost": len(self.ledger.committed.keys() - set(effects)),
            "done twice": len(effects) - len(set(effects)),
        }

    def _enqueue(self, client, _conn, _rng):
        """Uses the client's own connections, so that the run also tests their replacement."""
        (number,) = self.ledger.next_numbers(1)
        options = {"dedup_key": str(number), "dedup_for": DEDUP_WINDOW} if self.keyed else {}
        while number not in self.ledger.committed:
            try:
                job = client.enqueue(QUEUE, number, **options)
                self.ledger.record_commit({number: job.job_id})
            except psycopg.OperationalError:
                self.repeated += 1

    def _inject_faults(self, deadline):
        rng = self.rng
        while time.monotonic() < deadline:
            match rng.choice(["disconnect", "drop", "drop", "delay"]):
                case "disconnect":
                    self.proxy.cut(reset=rng.random() < 0.5)
                case "drop":  # the response if the call is carried out, otherwise the request
                    statement = rng.choice(["enqueue", "ack", "COMMIT"])
                    self.proxy.trap(statement, executed=rng.random() < 0.7)
                case "delay":
                    self.proxy.delays = rng.uniform(0, 0.02), rng.uniform(0, 0.02)
            self.faults += 1
            self.pool.sleep(rng.uniform(0, 0.1))
        self.proxy.disarm()
        self.proxy.delays = 0.0, 0.0
