"""In no state does a call of a worker or producer do more work when the backlog is larger.

Run the file with -s to see the figures, and with -m lab for realistic sizes.
"""

from contextlib import ExitStack, contextmanager
from dataclasses import astuple, dataclass, replace
from functools import cache

import psycopg
import pytest

from support.postgres.sql import scalar
from support.schema.backlog_states import CLAIMS, STATES, clock
from support.schema.cost import STOPPED_CLOCK, buffers
from support.schema.injection import divide, inject, redefine, wrap
from support.schema.limits import claim_limits

pytestmark = pytest.mark.alone

MAX_REWRITTEN_JOBS = 10_000
FACTOR, MARGIN = 1.25, 150
"""Indexes are deeper at the larger size, so a bounded call may cost somewhat more."""
ENTRIES_PER_PAGE = 200
"""A sweep passes the pages of `job_claim` whose jobs have the head's run time.

PostgreSQL ends a scan with a row comparison only where the first column differs. Such a scan
returns no entries, so that count still shows any other.
"""

# Each call is rolled back. Those that leave many dead rows for the later ones come last.
CALLS = {
    "claim_delay_ms": "claim_delay_ms('q')",
    "poll_queues": "poll_queues_expecting_commits('{q,other}')",
    "report_worker": "report_worker('w', '{q}')",
    "enqueue": "enqueue('q', group_key => 'g0')",
    "heartbeat": "heartbeat(1, 1)",
    "retry": "retry(1, 1, 'down')",
    "sweep": "sweep(100)",
    "ack": "ack(1, 1)",
    "claim": "claim('q', 'w', 8)",
    "claim_group": "claim_group('q', 'w', 8)",
    "pop": "pop('q')",
    "settle_and_claim": """settle_and_claim('{q,other}', 'w', 8, max_bytes => 1000000,
        options => '{"next_claim": true, "expect_commits": true}')""",
    "dead_letter": "dead_letter(1, 1)",
}

WRITES = """select sum(n)::bigint, (sum(n) filter (where relname = 'job'))::bigint
    from pg_stat_xact_user_tables, lateral (select n_tup_ins + n_tup_upd + n_tup_del) w (n)"""
ENTRIES = """select sum(pg_stat_get_xact_tuples_returned(indexrelid))::bigint
    from pg_index where indrelid >= 16384"""

# These two limits on reads exceed the sizes that CI uses.
LOWER_LIMITS = redefine("_max_expired_run", "return 1000;"), wrap("_backlog", before="$2 := 1000;")

# A fifth of the backlog would change the kind of work in these states, because parking treats a
# group with fewer than 100 jobs differently. They test the real limits.
IN_CI_AT_FULL_SIZE = {
    "resumed queue",
    "groups behind retries, round robin",
    "expired jobs in groups",
}
IN_CI_AT_A_FIFTH = {
    "ready jobs",
    "new max_running",
    "many full groups",
    "paused group with due retries",
    "urgent backlog of a full tenant",
    "urgent job of a tenant at its rate",
    "raised group_limit, many groups",
    "expired leases",
    "dependents of the running job",
    "dependents of a dead job",
    "children of the running job",
    "open redrive, busy queue",
}


@dataclass(frozen=True)
class Scale:
    sizes: tuple[int, int]
    changes: tuple = ()
    divisor: int = 1
    """By how much `changes` divide the limits. The test's margins shrink with them."""


FULL = Scale((13_000, 26_000), LOWER_LIMITS)
FIFTH = Scale(
    (2600, 5200),
    (
        *LOWER_LIMITS,
        *claim_limits(5),
        divide("_claim_budget_rows", 5),
        divide("_unpark_batch", 5),
        divide("_unpark_group_jobs", 5, "max_unparked"),
        divide("_max_groups_per_scan", 5),
        redefine("sweep", "$1 := $1 / 5; return query select * from ORIGINAL;"),
    ),
    divisor=5,
)
REALISTIC = Scale((110_000, 330_000))


@dataclass(frozen=True)
class Work:
    rows: int
    """The rows that the call has inserted, updated or deleted."""
    jobs: int
    """Those of them that are jobs."""
    buffers: int
    entries: int
    """The index entries that it has read. They show a scan sooner, because a page has hundreds."""

    def exceeds(self, smaller, further_jobs, further_entries, margin):
        own = replace(
            self,
            buffers=self.buffers - further_jobs // ENTRIES_PER_PAGE,
            entries=self.entries - further_entries,
        )
        pairs = zip(astuple(own), astuple(smaller), strict=True)
        return any(large > FACTOR * small + margin for large, small in pairs)


@pytest.fixture(scope="module")
def template_of(server, template):
    """Returns the name of a database with a stopped clock and the limits of a `Scale`."""
    with ExitStack() as stack:

        @cache
        def create(scale):
            name = stack.enter_context(server.database(template, prefix="pgq_template"))
            with psycopg.connect(server.dsn(name, server.owner), autocommit=True) as conn:
                inject(conn, STOPPED_CLOCK, *scale.changes)
            return name

        yield create


@contextmanager
def database_in(state, size, server, template):
    """Yield a connection to a database in this state, ten seconds after the state arose."""
    with ExitStack() as stack:
        dsn = server.dsn(stack.enter_context(server.database(template)), server.owner)

        def connect():
            options = "-c search_path=pgq_sql -c test.seconds=0"
            return stack.enter_context(psycopg.connect(dsn, autocommit=True, options=options))

        conn = connect()
        for statement in (
            "alter table job set (autovacuum_enabled = off)",
            f"select create_queue('other'), create_queue('q'{state.queue and ', '}{state.queue})",
            f"select enqueue('q', {state.first_job})",
            "select claim('q', 'w', 1, '1 day')",
            *state.statements,
            "vacuum (index_cleanup on) job, link, dead_job, failure_hook, passed_over, parked_rank",
        ):
            conn.execute(statement.format(size=size))
        if state.producer:
            producer = connect()
            producer.execute(f"begin; {state.producer.format(size=size)}")
            stack.callback(producer.rollback)
            for statement in state.meanwhile:
                conn.execute(statement)
            if state.commits:
                producer.commit()
        conn.execute(clock(10))
        yield conn


def work_of(conn, call):
    """Return the larger work of two calls, because only the first may run maintenance."""
    calls = []
    with conn.transaction(force_rollback=True):
        for _ in range(2):
            rows, jobs = conn.execute(WRITES).fetchone()
            entries = scalar(conn, ENTRIES)
            pages = buffers(conn, f"select count(*) from {call}")
            rows_after, jobs_after = conn.execute(WRITES).fetchone()
            calls.append(
                (rows_after - rows, jobs_after - jobs, pages, scalar(conn, ENTRIES) - entries)
            )
    return Work(*map(max, *calls))


def cases():
    in_ci = IN_CI_AT_FULL_SIZE | IN_CI_AT_A_FIFTH
    assert in_ci <= STATES.keys()
    for name in STATES:
        scale = FIFTH if name in IN_CI_AT_A_FIFTH else FULL
        marks = () if name in in_ci else pytest.mark.lab
        yield pytest.param(name, scale, id=f"{name}-quick", marks=marks)
        yield pytest.param(name, REALISTIC, id=f"{name}-realistic", marks=pytest.mark.lab)


@pytest.mark.parametrize(("name", "scale"), list(cases()))
def test_work_does_not_grow_with_the_backlog(name, scale, server, template_of):
    state, sizes = STATES[name], scale.sizes
    margin, max_jobs = MARGIN // scale.divisor, MAX_REWRITTEN_JOBS // scale.divisor
    measured = []
    for size in sizes:
        with database_in(state, size, server, template_of(scale)) as conn:
            measured.append({call: work_of(conn, query) for call, query in CALLS.items()})

    further_jobs = sizes[1] - sizes[0]
    faults = []
    for call in CALLS:
        small, large = (each[call] for each in measured)
        row = f"{name} | {call} | {astuple(small)} | {astuple(large)}"
        print(row)
        must_be_bounded = call not in state.grows
        further_entries = int(further_jobs * state.running) if call in CLAIMS else 0
        if must_be_bounded and large.exceeds(small, further_jobs, further_entries, margin):
            faults.append(row)
        if (must_be_bounded or call in CLAIMS) and large.jobs > max_jobs:
            faults.append(row)
    assert not faults, "rows, jobs, buffers and index entries:\n" + "\n".join(faults)
