"""Breaks connections between the clients and the server.

A proxy closes connections, delays traffic, and drops requests or responses, including those of a
commit. Producers resend each enqueue, with a dedup key and a window, until they receive a response.
Consumers hold 2-second leases and ack each batch in the same transaction as its effects.

The production workers connect through the same proxy. Afterwards, they meet two long outages: the
proxy closes and refuses all connections, and then it silently drops all traffic.
"""

from functools import partial

from psycopg.conninfo import make_conninfo

from harness import claim_paths
from harness.load.production import ProductionWorkers
from harness.load.retrying import Retrying
from lab.environment import describe, installed_database, open_server
from lab.production import with_production
from lab.records import Outcome
from support.fixtures import dbname_of
from support.postgres.proxy import Proxy

SUMMARY = """
Through {network faults} faults, producers resent {enqueues resent} enqueues with a dedup key. Each
of {jobs} jobs must take effect exactly once.
"""
MINUTES = 3
PROMISES = (1, 9, 11)
CLAIM_PATHS = ("plain",)


def run(options):
    with (
        open_server(options.pg) as server,
        installed_database(server) as dsn,
        installed_database(server) as production_dsn,
        Proxy(dsn) as proxy,
    ):
        claim_paths.observe(dsn)
        scenario = Retrying(dsn, proxy, options.seed)
        proxied = make_conninfo(proxy.dsn, dbname=dbname_of(production_dsn))
        with ProductionWorkers(production_dsn, options.seed, through=proxied) as production:
            counts = scenario.run(options.minutes * 60)
            production.outage(partial(disconnect, proxy), proxy.accept)
            production.outage(proxy.blackhole_all, proxy.restore)
            report = production.finish()
        figures = {
            "network faults": scenario.faults,
            "jobs": scenario.enqueued,
            "enqueues resent": scenario.repeated,
        }
        violations = {f"jobs {name}": count for name, count in counts.items()}
        outcome = Outcome(describe(server), figures, violations, leases=claim_paths.leases(dsn))
        return with_production(outcome, report)


def disconnect(proxy):
    proxy.refuse()
    proxy.cut()
