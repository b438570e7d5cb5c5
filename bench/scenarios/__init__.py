"""What is measured, and what is to be reached."""

from __future__ import annotations

from bench.harness.result import Aim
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
from bench.scenarios.throughput import Steady
from bench.scenarios.time_series import Course

RATE = "jobs_per_second"
COSTS = (RATE, "cpu_us", "wal_bytes", "wal_records", "wal_pages", "commits", "hot_share")


def aims(plain: float = 0, floor: float = 0, figure: str = RATE) -> tuple[Aim, ...]:
    """At least so many times what the others do."""
    return tuple(
        Aim(figure, bound, against=against)
        for against, bound in (("plain", plain), ("floor", floor))
        if bound
    )


LIFE = (
    *(Aim(figure, 0.65, against="plain", at_most=True) for figure in ("wal_bytes", "wal_records")),
    Aim("hot_share", 0.995),
)

STEADY = (
    Steady(
        name="claim+ack, batches of 100",
        about="2 sessions, a backlog of two million",
        parts=("claim", "ack"),
        clients=2,
        n=100,
        backlog=2_000_000,
        figures=COSTS,
        aims=aims(plain=1.2, floor=0.75),
    ),
    Steady(
        name="claim+ack, batches of 10",
        about="2 sessions, a backlog of 800,000",
        parts=("claim", "ack"),
        clients=2,
        n=10,
        backlog=800_000,
        figures=COSTS,
    ),
    *(
        Steady(
            name=f"claim+ack, one at a time, {clients} client{'s' if clients > 1 else ''}",
            about="a backlog of 100,000",
            parts=("claim", "ack"),
            clients=clients,
            backlog=100_000,
            figures=COSTS,
            aims=aims(plain=1.1),
        )
        for clients in (1, 8)
    ),
    Steady(
        name="enqueue, 1 client",
        about="one job a call and transaction; nobody is idle",
        parts=("enqueue",),
        clients=1,
        figures=(RATE, "cpu_us", "notifications"),
    ),
    Steady(
        name="enqueue, 8 clients",
        about="one job a call and transaction; nobody is idle; a session listens and counts",
        parts=("enqueue",),
        clients=8,
        figures=(RATE, "cpu_us", "notifications"),
        aims=(*aims(plain=0.9), Aim("notifications", 0, at_most=True)),
    ),
    Steady(
        name="enqueue_many of 100",
        about="2 sessions",
        parts=("enqueue_many",),
        clients=2,
        n=100,
        aims=aims(plain=0.8),
    ),
    Steady(
        name="a job's life, batches of 100",
        about="2 sessions enqueue, claim and ack in turn; a backlog of 1,000",
        parts=("enqueue_many", "claim", "ack"),
        clients=2,
        n=100,
        backlog=1_000,
        figures=COSTS,
        aims=LIFE,
    ),
    Steady(
        name="a job's life, one at a time",
        about="2 sessions enqueue, claim and ack in turn; a backlog of 1,000",
        parts=("enqueue", "claim", "ack"),
        clients=2,
        backlog=1_000,
        figures=COSTS,
        aims=LIFE,
    ),
    Steady(
        name="claim+ack, sustained",
        about="2 minutes, 2 sessions, batches of 100: enqueue, claim and ack in turn, a backlog of "
        "100,000; the time of claim and ack alone counts",
        parts=("enqueue_many", "claim", "ack"),
        clients=2,
        n=100,
        backlog=100_000,
        seconds=120,
        figures=("claim_ack_per_second", *COSTS),
        aims=aims(plain=1.5, figure="claim_ack_per_second"),
        long=True,
    ),
)

KEEPS_UP = Aim("input_kept", 0.95)

COURSES = (
    Course(name="nothing held", about="60 s, for comparison", held="nothing", repeat=1),
    Course(
        name="snapshot held",
        about="60 s, read-only, REPEATABLE READ, from a fresh install on",
        held="snapshot",
        aims=(Aim("cycles_kept", 0.8), Aim("jobs_kept", 0.8)),
    ),
    Course(
        name="snapshot held for ten minutes",
        about="the same for longer",
        held="snapshot",
        seconds=600,
        compared=False,
        repeat=1,
        aims=(Aim("cycles_kept", 0.8), Aim("jobs_kept", 0.8)),
        long=True,
    ),
    Course(
        name="writer idle in transaction",
        about="60 s; it wrote into another table",
        held="writer",
        aims=(Aim("cycles_kept", 0.6), Aim("jobs_kept", 0.6)),
    ),
    Course(
        name="producer idle in transaction",
        about="60 s after it enqueued into the same lane; then it commits",
        held="producer",
        figures=(
            "cycles_first",
            "cycles_last",
            "claim_ms_first",
            "claim_ms_last",
            "backlog_end",
            "late_seconds",
        ),
        aims=(KEEPS_UP, Aim("late_seconds", 3, at_most=True)),
    ),
)

FEW = Content("1,000 ready")
MANY = (
    Content("1,000,000 ready", ready=1_000_000),
    Content("1,000,000 due tomorrow", tomorrow=1_000_000),
    Content("100,000 at infinity", waiting=100_000),
    Content("20 priorities", priorities=20),
)
LOADED, *UNKNOWN = ORDERS

SHAPES = (
    *(
        Contents(
            name=f"content of the queue, batches of {n}",
            about="2 sessions enqueue, claim and ack in turn, so that each content stays as it is; "
            "the time of claim and ack alone counts; all but the first hold 1,000 ready jobs too",
            contents=(FEW, *MANY),
            n=n,
            aims=tuple(
                Aim("claim_ack_per_second", 0.8, contender=one.name, against=FEW.name)
                for one in MANY
            ),
        )
        for n in (10, 100)
    ),
    Statistics(
        name="bulk load of 300,000",
        about="2 sessions, batches of 10; no autovacuum, ANALYZE only where named; sessions opened "
        "before the load have claimed eight times, so that their plans are cached",
        aims=tuple(
            Aim(figure, 0.8, contender=order, against=LOADED)
            for order in UNKNOWN
            for figure in (RATE, "first_second")
        ),
    ),
)

WAKING = Latency(
    name="idle consumer, one job",
    about="enqueue called to job in hand; bare is INSERT with NOTIFY, LISTEN, SELECT; in turn",
    aims=(Aim("p50_ms", 2, against="bare", at_most=True),),
)

CROWDS = tuple(
    Sessions(
        name=f"100 sessions, batches of {n}",
        about="claim and ack from one queue; a job claimed twice would end the run",
        n=n,
        backlog=backlog,
        aims=(
            Aim(RATE, 0.7, contender="100 sessions", against="8 sessions"),
            Aim("errors", 0, contender="100 sessions", at_most=True),
            Aim("double_claims", 0, contender="100 sessions", at_most=True),
        ),
    )
    for n, backlog in ((1, 100_000), (10, 400_000))
)

DRAINING = Drain(
    name="worker, no-op handlers",
    about="one process, 50,000 queued jobs; from the first handler called to the last job settled. "
    "Bare is claim and ack of 1,000 in turn, one connection, no worker. Ours is AsyncWorker, and "
    "Worker, as they come, on asyncio's own loop. pgqueuer 1.6: asyncpg, uvloop, its autovacuum "
    "settings, 5 managers with batches of 10, as in its own benchmark; tuned: 2 managers with "
    "batches of 1,000, the fastest found, for comparison: the aims are against what it documents. "
    "procrastinate 3.10: uvloop, concurrency 30, jobs deleted when done; it gets 5,000 jobs. Both "
    "are as durable as ours",
    subjects=(BARE, ASYNC, BATCHES, THREADS, PGQUEUER, PGQUEUER_TUNED, PROCRASTINATE),
    fewer=(PROCRASTINATE.name,),
    aims=(
        Aim(RATE, 0.5, against=BARE.name),
        Aim(RATE, 20, against=PROCRASTINATE.name),
        *(
            Aim(RATE, bound, contender=one.name, against=PGQUEUER.name)
            for one, bound in ((ASYNC, 2), (BATCHES, 3))
        ),
    ),
)

ENQUEUEING = Enqueueing(
    name="enqueue through the client",
    about="one job a call and transaction; bare is the same statement through psycopg, prepared "
    "and in binary as the client's; in turn, 50 calls each",
    aims=(
        Aim(RATE, 0.8, against="bare"),
        Aim(RATE, 0.8, contender="ours, async", against="bare, async"),
    ),
)

PICKUP = Pickup(
    name="idle worker, one job",
    about="enqueue called to handler begun, in another process; all wait at once, and get jobs in "
    "turn. Bare is INSERT with NOTIFY, LISTEN, SELECT. Ours is AsyncWorker, and Worker, as they "
    "come. pgqueuer 1.6: asyncpg, uvloop, one manager as it comes",
    subjects=(LISTENER, ASYNC, THREADS, PGQUEUER_ONE),
    aims=tuple(
        Aim("p50_ms", bound, contender=one.name, against=other.name, at_most=True)
        for one in (ASYNC, THREADS)
        for other, bound in ((LISTENER, 2), (PGQUEUER_ONE, 1))
    ),
)

MEMORY = Memory(
    name="memory of a worker, a million jobs",
    about="no-op handlers; enqueued by another process in batches of 1,000, so that the backlog "
    "stays below 11,000; means of a hundred samples or more of each tenth of the jobs",
    subjects=(ASYNC, THREADS),
    aims=tuple(
        Aim("rss_grown", 1.05, contender=one.name, at_most=True) for one in (ASYNC, THREADS)
    ),
    long=True,
    repeat=1,
)

FREE, GROUPED = "no groups", "10,000 groups"
NO_TREE, TREE = "no tree", "a job with 10,000 children"

PUT_ASIDE = """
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
            about="2 sessions claim and ack jobs that have none of these, in a database where "
            "another queue has 10,000 groups, a limit and a tree",
            cases=(
                Case("alone", (Load(backlog),)),
                Case(
                    "beside them",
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
            aims=(Aim(RATE, 0.95, contender="beside them", against="alone"),),
        )
        for n, backlog in ((1, 60_000), (10, 300_000))
    ),
    Drained(
        name="100,000 jobs behind two groups",
        about="2 sessions claim and ack jobs without a group, in batches of 10, that came after "
        "them; the first job of each group runs all the time, and claims have put the others "
        "aside. None blocked: each group has that one alone",
        cases=tuple(
            Case(
                name,
                (
                    Load(blocked, groups=2),
                    "select count(*) from pgq_sql.claim('bench', 'w', 2, '1 hour')",
                    PUT_ASIDE,
                    Load(200_000),
                ),
            )
            for name, blocked in (("none blocked", 2), ("100,000 blocked", 100_000))
        ),
        clients=2,
        n=10,
        to_the_end=False,
        aims=(Aim(RATE, 0.9, contender="100,000 blocked", against="none blocked"),),
    ),
    Drained(
        name="10,000 groups of 10 jobs",
        about="8 sessions, batches of 10, until all is done; once more with each claim written "
        "down, to see whether a job came before an elder of its group",
        cases=(
            Case(FREE, (Load(100_000),)),
            Case(GROUPED, (Load(100_000, groups=10_000),)),
            Case("checked", (Load(100_000, groups=10_000),), written=True),
        ),
        clients=8,
        n=10,
        aims=(
            Aim(RATE, 0.5, contender=GROUPED, against=FREE),
            Aim("violations", 0, contender="checked", at_most=True),
        ),
    ),
    OneByOne(
        name="one group, job by job, snapshot held",
        about="60 s: enqueue, claim and ack of one job after the other",
        aims=(Aim("cycles_kept", 0.7),),
    ),
    Drained(
        name="a tree of 10,000",
        about="8 sessions, batches of 10, until all is done; a parent that ran more than once "
        "would be a job too many",
        cases=(
            Case(NO_TREE, (Load(10_000),)),
            Case(TREE, ("select pgq_sql.enqueue('bench')", Load(10_000, children=True))),
        ),
        clients=8,
        n=10,
        aims=(
            Aim(RATE, 0.5, contender=TREE, against=NO_TREE),
            Aim("jobs", 10_001, contender=TREE, at_most=True),
        ),
    ),
    Limited(
        name="max_running",
        about="16 sessions, some cut off with jobs in hand, whose leases of a second must run out; "
        "another counts what runs, over and over",
        limits=(1, 3),
        clients=16,
        aims=tuple(Aim("breaches", 0, contender=f"max_running {n}", at_most=True) for n in (1, 3)),
    ),
)

WORKERS = (DRAINING, ENQUEUEING, PICKUP, MEMORY)

SCENARIOS: tuple[Scenario, ...] = (*STEADY, *COURSES, *SHAPES, WAKING, *CROWDS, *ORDERED, *WORKERS)
