"""Kills the primary under load and promotes a standby.

Producers and two Python workers, one with a connection pool, use a connection string with two hosts
and `target_session_attrs=read-write`. The experiment kills the primary, usually after stalling
replication, promotes the standby and starts a new one. All clients must reconnect by themselves.

A synchronous standby (`synchronous_standby_names`) must keep every acknowledged commit. An
asynchronous standby loses the commits that it has not received, and the record counts those losses.
Neither may issue a job id or a token twice, because a worker that claimed before the failover could
then settle the wrong job.

The production workers run through these failovers, and through one more of each kind in which a
long outage precedes the promotion. With an asynchronous standby, their logs need not name a job
that runs again after its handler has returned, because the standby may lack its ack.
"""

from collections import Counter
from statistics import median_high

from bench.harness.delays import Delays
from harness import claim_paths
from harness.load.failover import Cluster, Failovers
from harness.load.production import ProductionWorkers, outlast_lease
from lab.environment import describe, private_server
from lab.production import with_production
from lab.records import Outcome

SUMMARY = """
A synchronous standby must lose nothing: it had {synchronous: jobs committed} jobs and
{synchronous: failovers} failovers. An asynchronous standby loses the commits that it has not
received. In {asynchronous: failovers} failovers, usually with lag, it lost
{asynchronous: committed jobs lost} of {asynchronous: jobs committed} jobs, and
{asynchronous: jobs run again after a committed ack} jobs ran again because it lost their acks.
Neither may issue a job id or a token twice. Workers resumed within
{seconds until all workers resumed, maximum} s.
"""
# The lost jobs are not listed, because a standby that lost none has not lagged.
MAY_BE_ZERO = (
    "synchronous: jobs whose commit got no response",
    "asynchronous: committed acks lost",
    "asynchronous: jobs run again",
)
DELAYS = True
PROMISES = (1, 2, 4, 9, 10)
CLAIM_PATHS = ("plain",)


def add_options(add):
    add("--times", type=int, default=10, help="failovers of each kind (default: %(default)s)")


def run(options):
    runs, reports, leases = [], [], Counter()
    for synchronous in (True, False):
        with private_server(options.pg, Delays.of(options)) as private, Cluster(private) as cluster:
            server = describe(private.server)
            claim_paths.observe(cluster.dsn)
            runs.append(Failovers(cluster, options.seed, synchronous=synchronous))
            with ProductionWorkers(cluster.add_database("production"), options.seed) as production:
                runs[-1].run(options.times)
                fail_over_slowly(cluster, production, synchronous)
                reports.append(production.finish(loses_commits=not synchronous))
            leases += claim_paths.leases(cluster.dsn)
    durable, lossy = runs
    recovery_times = durable.recovery_times + lossy.recovery_times
    figures = {
        "synchronous: failovers": options.times,
        "synchronous: jobs committed": len(durable.ledger.committed),
        "synchronous: jobs whose commit got no response": len(durable.ledger.in_doubt),
        "asynchronous: failovers": options.times,
        "asynchronous: jobs committed": len(lossy.ledger.committed),
        **{f"asynchronous: {name}": count for name, count in lossy.losses.items()},
        "jobs rolled back": sum(len(one.ledger.rolled_back) for one in runs),
        "seconds until all workers resumed, median": round(median_high(recovery_times), 1),
        "seconds until all workers resumed, maximum": round(max(recovery_times), 1),
    }
    violations = {
        **{f"synchronous: {name}": count for name, count in durable.losses.items()},
        **{name: count + lossy.violations[name] for name, count in durable.violations.items()},
    }
    return with_production(Outcome(server, figures, violations, leases=leases), *reports)


def fail_over_slowly(cluster, production, synchronous):
    cluster.add_standby(synchronous=synchronous)
    with production.holding_jobs():
        cluster.wait_for_replication()
        cluster.kill_primary()
        outlast_lease()
        cluster.promote()
