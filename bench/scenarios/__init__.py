"""The list of scenarios and their targets."""

from __future__ import annotations

from bench.harness.result import Target
from bench.harness.scenario import Scenario
from bench.harness.workers import (
    ASYNC,
    BARE,
    BATCHES,
    LISTENER,
    PGQUEUER,
    PGQUEUER_ONE,
    PGQUEUER_TUNED,
    PROCRASTINATE,
    THREADS,
)
from bench.scenarios.client_overhead import Enqueueing
from bench.scenarios.drain import Drain
from bench.scenarios.latency import Latency
from bench.scenarios.memory import Memory
from bench.scenarios.ordered import Case, Drained, Limited, Load, OneByOne
from bench.scenarios.pickup import Pickup
from bench.scenarios.sessions import Sessions
from bench.scenarios.table_contents import ORDERS, Content, Contents, Statistics
from bench.scenarios.throughput import Throughput
from bench.scenarios.time_series import TimeSeries

RATE = "jobs_per_second"
COSTS = (RATE, "cpu_us", "wal_bytes", "wal_records", "wal_pages", "commits", "hot_share")


def targets(plain: float = 0, floor: float = 0, figure: str = RATE) -> tuple[Target, ...]:
    """Return minimum ratios to the plain queue and to the floor."""
    return tuple(
        Target(figure, bound, against=against)
        for against, bound in (("plain", plain), ("floor", floor))
        if bound
    )


LIFECYCLE_TARGETS = (
    *(
        Target(figure, 0.65, against="plain", at_most=True)
        for figure in ("wal_bytes", "wal_records")
    ),
    Target("hot_share", 0.995),
)

THROUGHPUT = (
    Throughput(
        name="claim+ack, batches of 100",
        about="Two sessions consume a backlog of 2,000,000 jobs",
        parts=("claim", "ack"),
        clients=2,
        n=100,
        backlog=2_000_000,
        figures=COSTS,
        targets=targets(plain=1.2, floor=0.75),
    ),
    Throughput(
        name="claim+ack, batches of 10",
        about="Two sessions consume a backlog of 800,000 jobs",
        parts=("claim", "ack"),
        clients=2,
        n=10,
        backlog=800_000,
        figures=COSTS,
    ),
    *(
        Throughput(
            name=f"claim+ack, one at a time, {clients} client{'s' if clients > 1 else ''}",
            about="The backlog is 100,000 jobs",
            parts=("claim", "ack"),
            clients=clients,
            backlog=100_000,
            figures=COSTS,
            targets=targets(plain=1.1),
        )
        for clients in (1, 8)
    ),
    Throughput(
        name="enqueue, 1 client",
        about="Each transaction enqueues one job. No consumer is idle",
        parts=("enqueue",),
        clients=1,
        figures=(RATE, "cpu_us", "notifications"),
    ),
    Throughput(
        name="enqueue, 8 clients",
        about="Each transaction enqueues one job. No consumer is idle",
        parts=("enqueue",),
        clients=8,
        figures=(RATE, "cpu_us", "notifications"),
        targets=(*targets(plain=0.9), Target("notifications", 0, at_most=True)),
    ),
    Throughput(
        name="enqueue_many of 100",
        about="Two sessions enqueue 100 jobs per call",
        parts=("enqueue_many",),
        clients=2,
        n=100,
        targets=targets(plain=0.8),
    ),
    Throughput(
        name="job lifecycle, batches of 100",
        about="Two sessions repeat enqueue, claim and ack with a backlog of 1,000 jobs",
        parts=("enqueue_many", "claim", "ack"),
        clients=2,
        n=100,
        backlog=1_000,
        figures=COSTS,
        targets=LIFECYCLE_TARGETS,
    ),
    Throughput(
        name="job lifecycle, one at a time",
        about="Two sessions repeat enqueue, claim and ack with a backlog of 1,000 jobs",
        parts=("enqueue", "claim", "ack"),
        clients=2,
        backlog=1_000,
        figures=COSTS,
        targets=LIFECYCLE_TARGETS,
    ),
    Throughput(
        name="claim+ack, sustained",
        about="Two sessions repeat enqueue, claim and ack for 2 minutes, in batches of 100, with "
        "a backlog of 100,000 jobs",
        parts=("enqueue_many", "claim", "ack"),
        clients=2,
        n=100,
        backlog=100_000,
        seconds=120,
        figures=("claim_ack_per_second", *COSTS),
        targets=targets(plain=1.5, figure="claim_ack_per_second"),
        long=True,
    ),
)

KEEPS_UP = Target("input_kept", 0.95)

TIME_SERIES = (
    TimeSeries(
        name="no open transaction",
        about="For 60 s, 3,000 jobs/s arrive while two sessions claim batches of 10. "
        "A cycle is one claim and, unless the claim is empty, one ack",
        held="nothing",
        repeat=1,
    ),
    TimeSeries(
        name="snapshot held",
        about="3,000 jobs/s arrive for 60 s while a read-only REPEATABLE READ transaction stays "
        "open",
        held="snapshot",
        targets=(Target("cycles_kept", 0.8), Target("jobs_kept", 0.8)),
    ),
    TimeSeries(
        name="snapshot held for ten minutes",
        about="3,000 jobs/s arrive for 10 minutes while a snapshot is held",
        held="snapshot",
        seconds=600,
        compared=False,
        repeat=1,
        targets=(Target("cycles_kept", 0.8), Target("jobs_kept", 0.8)),
        long=True,
    ),
    TimeSeries(
        name="writer idle in transaction",
        about="A transaction writes to another table and stays open for 60 s",
        held="writer",
        targets=(Target("cycles_kept", 0.6), Target("jobs_kept", 0.6)),
    ),
    TimeSeries(
        name="producer idle in transaction",
        about="A transaction enqueues into the same lane and commits after 60 s",
        held="producer",
        figures=(
            "cycles_first",
            "cycles_last",
            "claim_ms_first",
            "claim_ms_last",
            "backlog_end",
            "late_seconds",
        ),
        targets=(KEEPS_UP, Target("late_seconds", 3, at_most=True)),
    ),
)

FEW = Content("1,000 ready")
MANY = (
    Content("1,000,000 ready", ready=1_000_000),
    Content("1,000,000 due tomorrow", tomorrow=1_000_000),
    Content("100,000 at infinity", waiting=100_000),
    Content("20 priorities", priorities=20),
)
ANALYZED, *STALE = ORDERS

TABLE_CONTENTS = (
    *(
        Contents(
            name=f"queue contents, batches of {n}",
            about="Two sessions enqueue as many jobs as they finish. Only claim and ack are "
            "timed. Each queue has at least 1,000 ready jobs",
            contents=(FEW, *MANY),
            n=n,
            targets=tuple(
                Target("claim_ack_per_second", 0.8, contender=one.name, against=FEW.name)
                for one in MANY
            ),
        )
        for n in (10, 100)
    ),
    Statistics(
        name="bulk load of 300,000",
        about="Two sessions claim batches of 10 after a bulk load. Autovacuum is off, and ANALYZE "
        "runs only where stated. Sessions opened before the load have cached their plans in "
        "eight claims",
        targets=tuple(
            Target(figure, 0.8, contender=order, against=ANALYZED)
            for order in STALE
            for figure in (RATE, "first_second")
        ),
    ),
)

LATENCY = Latency(
    name="idle consumer, one job",
    about="Time from the enqueue call until the consumer has the job. `bare` is an INSERT with "
    "NOTIFY, followed by the listener's SELECT",
    targets=(Target("p50_ms", 2, against="bare", at_most=True),),
)

MANY_SESSIONS = tuple(
    Sessions(
        name=f"100 sessions, batches of {n}",
        about="All sessions claim and ack from one queue. A duplicate claim fails the run",
        n=n,
        backlog=backlog,
        targets=(
            Target(RATE, 0.7, contender="100 sessions", against="8 sessions"),
            Target("errors", 0, contender="100 sessions", at_most=True),
            Target("double_claims", 0, contender="100 sessions", at_most=True),
        ),
    )
    for n, backlog in ((1, 100_000), (10, 400_000))
)

DRAINING = Drain(
    name="worker, no-op handlers",
    about="One process runs 50,000 queued jobs, timed from the first handler call to the last "
    "ack. `bare` claims and acks batches of 1,000 on one connection without a worker. "
    "AsyncWorker and Worker use their defaults, without uvloop. pgqueuer 1.6 uses asyncpg, "
    "uvloop, its autovacuum settings and, as in its own benchmark, 5 managers with batches "
    "of 10; `tuned` is the fastest setting found, 2 managers with batches of 1,000. "
    "procrastinate 3.10 runs 5,000 jobs with uvloop and a concurrency of 30, and deletes "
    "finished jobs. All have the same durability",
    subjects=(BARE, ASYNC, BATCHES, THREADS, PGQUEUER, PGQUEUER_TUNED, PROCRASTINATE),
    fewer=(PROCRASTINATE.name,),
    targets=(
        Target(RATE, 0.5, contender=ASYNC.name, against=BARE.name),
        Target(RATE, 20, contender=ASYNC.name, against=PROCRASTINATE.name),
        *(
            Target(RATE, bound, contender=one.name, against=PGQUEUER.name)
            for one, bound in ((ASYNC, 2), (BATCHES, 3))
        ),
    ),
)

ENQUEUEING = Enqueueing(
    name="enqueue through the client",
    about="Each transaction enqueues one job. `bare` sends the client's prepared statement "
    "directly through psycopg. Contenders alternate every 50 calls",
    targets=(
        Target(RATE, 0.8, contender="Client", against="bare"),
        Target(RATE, 0.8, contender="AsyncClient", against="bare, async"),
    ),
)

PICKUP = Pickup(
    name="idle worker, one job",
    about="Time from the enqueue call until the handler starts in another process. `bare` is an "
    "INSERT with NOTIFY, followed by the listener's SELECT. All workers use their defaults; "
    "pgqueuer 1.6 has one manager, with asyncpg and uvloop",
    subjects=(LISTENER, ASYNC, THREADS, PGQUEUER_ONE),
    targets=tuple(
        Target("p50_ms", bound, contender=one.name, against=other.name, at_most=True)
        for one in (ASYNC, THREADS)
        for other, bound in ((LISTENER, 2), (PGQUEUER_ONE, 1))
    ),
)

MEMORY = Memory(
    name="memory of a worker, a million jobs",
    about="Handlers do nothing. Another process enqueues batches of 1,000 and keeps the backlog "
    "below 11,000. Each value is the mean of at least 100 samples",
    subjects=(ASYNC, THREADS),
    targets=tuple(
        Target("rss_grown", 1.05, contender=one.name, at_most=True) for one in (ASYNC, THREADS)
    ),
    long=True,
    repeat=1,
)

UNGROUPED, GROUPED = "no groups", "10,000 groups"
NO_TREE, TREE = "no tree", "a job with 10,000 children"

PARK_BACKLOG = """
do $$
begin
  while exists (select from pgq_sql.job where turn = 0) loop
    perform pgq_sql.claim('bench', 'w');
  end loop;
end $$
"""

ORDERED = (
    *(
        Drained(
            name=f"groups, limits and trees unused, batches of {n}",
            about="Two sessions claim and ack ordinary jobs, with and without another queue that "
            "has 10,000 groups, a limit and a tree",
            cases=(
                Case("alone", (Load(backlog),)),
                Case(
                    "with the other queue",
                    (
                        "select pgq_sql.create_queue('others', max_running => 3)",
                        "select pgq_sql.enqueue('others')",
                        Load(10_000, children=True, queue="others"),
                        Load(50_000, groups=10_000, queue="others"),
                        Load(backlog),
                    ),
                ),
            ),
            clients=2,
            n=n,
            to_the_end=False,
            targets=(Target(RATE, 0.95, contender="with the other queue", against="alone"),),
        )
        for n, backlog in ((1, 60_000), (10, 300_000))
    ),
    Drained(
        name="100,000 jobs behind two groups",
        about="Two sessions claim and ack ungrouped jobs in batches of 10. Two older groups each "
        "have one running job, with or without a parked backlog",
        cases=tuple(
            Case(
                name,
                (
                    Load(blocked, groups=2),
                    "select count(*) from pgq_sql.claim('bench', 'w', 2, '1 hour')",
                    PARK_BACKLOG,
                    Load(200_000),
                ),
            )
            for name, blocked in (("none blocked", 2), ("100,000 blocked", 100_000))
        ),
        clients=2,
        n=10,
        to_the_end=False,
        targets=(Target(RATE, 0.9, contender="100,000 blocked", against="none blocked"),),
    ),
    Drained(
        name="10,000 groups of 10 jobs",
        about="Eight sessions empty the queue in batches of 10. `checked` also logs each claim to "
        "verify the order within groups",
        cases=(
            Case(UNGROUPED, (Load(100_000),)),
            Case(GROUPED, (Load(100_000, groups=10_000),)),
            Case("checked", (Load(100_000, groups=10_000),), logged=True),
        ),
        clients=8,
        n=10,
        targets=(
            Target(RATE, 0.5, contender=GROUPED, against=UNGROUPED),
            Target("violations", 0, contender="checked", at_most=True),
        ),
    ),
    OneByOne(
        name="one group, job by job, snapshot held",
        about="For 60 s, each cycle enqueues, claims and acks one job of the same group",
        targets=(Target("cycles_kept", 0.7),),
    ),
    Drained(
        name="a tree of 10,000",
        about="Eight sessions empty the queue in batches of 10. The job count shows whether the "
        "parent ran exactly once",
        cases=(
            Case(NO_TREE, (Load(10_000),)),
            Case(TREE, ("select pgq_sql.enqueue('bench')", Load(10_000, children=True))),
        ),
        clients=8,
        n=10,
        targets=(
            Target(RATE, 0.5, contender=TREE, against=NO_TREE),
            Target("jobs", 10_001, contender=TREE, at_most=True),
        ),
    ),
    Limited(
        name="max_running",
        about="Sixteen sessions claim with 1 s leases, and sometimes disconnect without settling. "
        "Another session samples the number of running jobs",
        limits=(1, 3),
        clients=16,
        targets=tuple(
            Target("breaches", 0, contender=f"max_running {n}", at_most=True) for n in (1, 3)
        ),
    ),
)

WORKERS = (DRAINING, ENQUEUEING, PICKUP, MEMORY)

SCENARIOS: tuple[Scenario, ...] = (
    *THROUGHPUT,
    *TIME_SERIES,
    *TABLE_CONTENTS,
    LATENCY,
    *MANY_SESSIONS,
    *ORDERED,
    *WORKERS,
)
