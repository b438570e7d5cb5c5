"""Breaks connections between the clients and the server.

A proxy closes connections, delays traffic, and drops requests or responses, including those of a
commit. Producers resend each enqueue, with a dedup key and a window, until they receive a response.
Consumers hold 2-second leases and ack each batch in the same transaction as its effects.
"""

from harness import claim_paths
from harness.load.retrying import Retrying
from lab.environment import describe, installed_database, open_server
from lab.records import Outcome
from support.postgres.proxy import Proxy

COUNTERS = ("enqueues resent",)
MINUTES = 3
PROMISES = (1, 9, 11)
TRIALS = "jobs"
CLAIM_PATHS = ("plain",)


def run(options):
    with open_server(options.pg) as server, installed_database(server) as dsn, Proxy(dsn) as proxy:
        claim_paths.observe(dsn)
        scenario = Retrying(dsn, proxy, options.seed)
        counts = scenario.run(options.minutes * 60)
        figures = {
            "network faults": scenario.faults,
            "jobs": scenario.enqueued,
            "enqueues resent": scenario.repeated,
        }
        violations = {f"jobs {name}": count for name, count in counts.items()}
        return Outcome(describe(server), figures, violations, leases=claim_paths.leases(dsn))
