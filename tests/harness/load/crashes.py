"""Crashes the server repeatedly under load and checks the client ledger after each recovery."""

import random
from collections import Counter

from harness.load.actor_pool import ActorPool
from harness.load.client_ledger import ClientLedger, claimer, prepare, producer, read_state
from pgq_sql import Client

KINDS = ("postmaster killed", "immediate shutdown", "backend killed")


def crash(node, kind, backend_pid):
    """Crashes the server in one of the KINDS. Call `node.start()` to wait for its recovery."""
    match kind:
        case "postmaster killed":
            node.kill()
        case "immediate shutdown":
            node.stop("immediate")
        case "backend killed":
            node.kill_backend(backend_pid)


class Crashes:
    """One run in a freshly installed database on a private server."""

    def __init__(self, private, dsn, seed):
        self.node = private.node
        self.pool = ActorPool(dsn, seed)
        self.rng = random.Random(f"crash/{seed}")
        self.ledger = ClientLedger()
        self.crashes = Counter()
        self.violations = {}

    def run(self, times):
        """Causes equally many crashes of each kind in random order, then drains the queue."""
        kinds = [KINDS[number % len(KINDS)] for number in range(times)]
        self.rng.shuffle(kinds)
        with self.pool.connect() as conn:
            prepare(conn)
        with Client(self.pool.dsn) as client:
            producers = {"producer": (3, producer(self.ledger, client, max_batch=200))}
            claimers = {"claimer": (3, claimer(self.ledger, client))}
            for kind in kinds:
                with self.pool.running(producers | claimers):
                    self.pool.wait_for_growth(self.ledger.acked, self.rng.randint(50, 500))
                    crash(self.node, kind, self._random_backend())
                self.crashes[kind] += 1
                self.node.start()
                self._check()
            with self.pool.running(claimers):
                self.pool.wait_until_drained()
        self._check()

    def _random_backend(self):
        query = """
            select pid from pg_stat_activity where datname = current_database()
              and application_name in ('load producer', 'load claimer') order by pid
        """
        with self.pool.connect() as conn:
            return self.rng.choice([pid for (pid,) in conn.execute(query)])

    def _check(self):
        """Keeps the highest count of each violation. The actors must be stopped."""
        with self.pool.connect() as conn:
            state = read_state(conn)
        for name, count in (self.ledger.losses(*state) | self.ledger.violations(*state)).items():
            self.violations[name] = max(self.violations.get(name, 0), count)
