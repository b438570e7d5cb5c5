"""In no state does a call of a worker or producer do more work when the backlog is larger.

Run the file with -s to see the figures, and with -m lab for realistic sizes.
"""

from contextlib import ExitStack, contextmanager
from dataclasses import astuple, dataclass, replace

import psycopg
import pytest

from support.postgres.sql import scalar
from support.schema.backlog_states import CLAIMS, STATES, clock
from support.schema.cost import STOPPED_CLOCK, buffers
from support.schema.injection import inject, redefine, wrap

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

# These two limits on reads exceed the sizes of the quick test.
LOWER_LIMITS = redefine("_max_expired_run", "return 1000;"), wrap("_backlog", before="$2 := 1000;")


@dataclass(frozen=True)
class Work:
    rows: int
    """The rows that the call has inserted, updated or deleted."""
    jobs: int
    """Those of them that are jobs."""
    buffers: int
    entries: int
    """The index entries that it has read. They show a scan sooner, because a page has hundreds."""

    def exceeds(self, smaller, further_jobs, further_entries):
        own = replace(
            self,
            buffers=self.buffers - further_jobs // ENTRIES_PER_PAGE,
            entries=self.entries - further_entries,
        )
        pairs = zip(astuple(own), astuple(smaller), strict=True)
        return any(large > FACTOR * small + MARGIN for large, small in pairs)


@contextmanager
def database_in(state, size, server, template, changes):
    """Yield a connection to a database in this state, ten seconds after the state arose."""
    with ExitStack() as stack:
        dsn = server.dsn(stack.enter_context(server.database(template)), server.owner)

        def connect():
            options = "-c search_path=pgq_sql -c test.seconds=0"
            return stack.enter_context(psycopg.connect(dsn, autocommit=True, options=options))

        conn = connect()
        inject(conn, STOPPED_CLOCK, *changes)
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


@pytest.mark.parametrize(
    ("sizes", "changes"),
    [
        pytest.param((13_000, 26_000), LOWER_LIMITS, id="quick"),
        pytest.param((110_000, 330_000), (), id="realistic", marks=pytest.mark.lab),
    ],
)
@pytest.mark.parametrize("name", STATES)
@pytest.mark.sample(3)
def test_work_does_not_grow_with_the_backlog(name, sizes, changes, server, template):
    state = STATES[name]
    measured = []
    for size in sizes:
        with database_in(state, size, server, template, changes) as conn:
            measured.append({call: work_of(conn, query) for call, query in CALLS.items()})

    further_jobs = sizes[1] - sizes[0]
    faults = []
    for call in CALLS:
        small, large = (each[call] for each in measured)
        row = f"{name} | {call} | {astuple(small)} | {astuple(large)}"
        print(row)
        must_be_bounded = call not in state.grows
        further_entries = int(further_jobs * state.running) if call in CLAIMS else 0
        if must_be_bounded and large.exceeds(small, further_jobs, further_entries):
            faults.append(row)
        if (must_be_bounded or call in CLAIMS) and large.jobs > MAX_REWRITTEN_JOBS:
            faults.append(row)
    assert not faults, "rows, jobs, buffers and index entries:\n" + "\n".join(faults)
