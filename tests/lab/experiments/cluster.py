"""Sends jobs through an outbox and a router to three shards, with a crash and a failover.

A producer commits orders together with their outbox jobs, and rolls back about one transaction in
five. Two forwarders deliver the jobs through PL/Proxy. A worker on each shard records every job in
the transaction of its ack, in a table that accepts duplicates.

After a third of the jobs, the experiment kills shard 1, and restarts it once the other shards have
completed further jobs. After two thirds, it kills shard 2 and promotes its synchronous standby. The
forwarders also treat one successful delivery in twenty as a lost response, and so repeat it. Each
committed order must have exactly one effect, and no other order may have any.

The servers of shards 1 and 2 also have production workers, for which both faults are long outages.
Their jobs do not pass through the router.
"""

import random
from collections import Counter
from contextlib import ExitStack
from datetime import timedelta

import psycopg

from harness import claim_paths
from harness.load.failover import Cluster
from harness.load.production import ProductionWorkers, outlast_lease
from lab.environment import describe, installed_database, open_server, private_server
from lab.production import with_production
from lab.records import Outcome
from pgq_sql import BatchConsumer, Client, Worker, router
from pgq_sql.outbox import Forwarder
from support.postgres.cluster import server_with_plproxy
from support.postgres.servers import wait_until
from support.worker.workers import running

SUMMARY = """
Each of {jobs committed} committed jobs must take effect exactly once, and none of
{jobs rolled back} that were rolled back.
"""
CLAIM_PATHS = ("plain",)
BATCH = 50
BURST = 1000
"""The orders in progress at a fault. With a larger backlog, no lease would outlast the outage."""
TIMEOUT = 600
SETTINGS = {
    "max_attempts": 100,
    "visibility_timeout": timedelta(seconds=5),
    "retry_max_delay": timedelta(seconds=2),
}
ORDER = """
    with added as (insert into orders select from generate_series(1, %s) returning id)
    select pgq_sql.enqueue_outbox('outbox', 'q' || id %% 3, to_jsonb(id)) from added"""


def add_options(add):
    add("--jobs", type=int, default=100_000, help="jobs to commit (default: %(default)s)")


class LosingForwarder(Forwarder):
    """Loses the response to every twentieth delivery."""

    calls = repeated = 0

    def _call(self, queue, payloads):
        super()._call(queue, payloads)
        self.calls += 1
        if self.calls % 20 == 0:
            self.repeated += len(payloads)
            raise psycopg.OperationalError("response lost")


def record_effects(batch):
    with batch.transaction() as conn:
        conn.execute("insert into effects select unnest(%s)", [[job.payload for job in batch]])


def column(dsn, query):
    with psycopg.connect(dsn) as conn:
        return [value for (value,) in conn.execute(query)]


def wait_for(dsn, condition):
    with psycopg.connect(dsn, autocommit=True) as conn:
        wait_until(
            lambda: conn.execute(f"select {condition}").fetchone()[0], TIMEOUT, message=condition
        )


class Deployment(ExitStack):
    """The application's database, a router and three servers, with their workers."""

    def start(self, options):
        enter = self.enter_context
        self.rng, self.rolled_back = random.Random(options.seed), 0
        server = enter(open_server(options.pg))
        self.application = enter(installed_database(server))
        self.shards = [enter(Cluster(enter(private_server(options.pg)))) for _ in range(3)]
        router_server = enter(server_with_plproxy(server))
        dsn = router_server.dsn(enter(router_server.database()))
        for number, shard in enumerate(self.shards):
            claim_paths.observe(shard.dsn)
            client = enter(Client(shard.dsn))
            client.set_shard(number)
            client.create_queue(f"q{number}", **SETTINGS)
            with psycopg.connect(shard.dsn) as conn:
                conn.execute("create table effects (id bigint); create index on effects (id)")
            (router.add_shard if number else router.install)(dsn, shard.dsn)
            enter(running(Worker(client, {f"q{number}": BatchConsumer(record_effects)})))
        self.production = {
            shard: enter(ProductionWorkers(shard.add_database("production"), options.seed))
            for shard in self.shards[1:]
        }
        self.shards[2].add_standby(synchronous=True)
        self.producer = enter(psycopg.connect(self.application, autocommit=True))
        self.producer.execute("create table orders (id bigserial primary key)")
        source, target = enter(Client(self.application)), enter(Client(dsn))
        source.create_queue("outbox", **SETTINGS)
        self.forwarders = [LosingForwarder(source, "outbox", target) for _ in range(2)]
        for forwarder in self.forwarders:
            enter(running(forwarder))

    def produce(self, count, *shards):
        """Commits `count` orders, and waits until the shards have begun to process them."""
        (last,) = column(self.application, "select coalesce(max(id), 0) from orders")
        while count:
            size, rollback = min(count, BATCH), self.rng.random() < 0.2
            with self.producer.transaction(force_rollback=rollback):
                self.producer.execute(ORDER, [size])
            if rollback:
                self.rolled_back += size
            else:
                count -= size
        for shard in shards:
            wait_for(shard.dsn, f"max(id) > {last} from effects")

    @property
    def databases(self) -> list[str]:
        return [self.application, *(shard.dsn for shard in self.shards)]

    def complete(self, count: int) -> None:
        """Commits `count` orders, and waits until no job is left."""
        self.produce(count)
        for dsn in self.databases:
            wait_for(dsn, "not exists (table pgq_sql.job)")


def run(options):
    if options.jobs < 100:
        raise SystemExit("--jobs must be at least 100")
    third = options.jobs // 3
    burst = min(BURST, third // 2)
    with Deployment() as system:
        system.start(options)
        steady, crashing, replicated = system.shards
        system.complete(third - burst)
        with system.production[crashing].holding_jobs():
            system.produce(burst, crashing)
            crashing.primary.kill()
            system.produce(burst, steady, replicated)
            outlast_lease()
            crashing.primary.start()
        system.complete(third - 2 * burst)
        with system.production[replicated].holding_jobs():
            system.produce(burst, replicated)
            replicated.kill_primary()
            outlast_lease()
            replicated.promote()
        reports = [production.finish() for production in system.production.values()]
        system.complete(options.jobs - 2 * third)

        databases = system.databases
        orders = set(column(system.application, "table orders"))
        effects = Counter(each for dsn in databases[1:] for each in column(dsn, "table effects"))
        dead = sum(len(column(dsn, "select id from pgq_sql.dead_job")) for dsn in databases)
        leases = sum((claim_paths.leases(shard.dsn) for shard in system.shards), Counter())
        server = describe(steady.primary.server)
    figures = {
        "jobs committed": len(orders),
        "jobs rolled back": system.rolled_back,
        "deliveries retried": sum(each.report.retried for each in system.forwarders),
        "deliveries repeated after a commit": sum(each.repeated for each in system.forwarders),
    }
    violations = {
        "jobs lost": len(orders - effects.keys()),
        "duplicate effects": effects.total() - len(effects),
        "effects of jobs that were rolled back": len(effects.keys() - orders),
        "dead jobs": dead,
    }
    return with_production(Outcome(server, figures, violations, leases=leases), *reports)
