"""Runs two sessions in a fixed order and checks the result.

A step is the text after `select`, run with the schema on the search_path. Each test starts with
empty tables and reset sequences, so the first job has id 1 and its first claim has token 1.
"""

from collections.abc import Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field

import psycopg

from support.postgres.servers import ROOT, wait_for_lock
from support.postgres.sql import Call, scalar

CLOCK = ROOT / "tests" / "sql" / "support" / "clock.sql"

# TRUNCATE would invalidate every cached plan, and planning again costs more than most tests.
RESET = """
do $$
declare
  relations constant regclass[] := '{done_job, dead_job, job, link, dedup, passed_over, throttle,
    mark, job_error, job_external_id, run_limit, suspect, group_cursor, group_sweep, lane,
    subscription, job_retention, failure_hook, follow_up, step_failure, dead_purge, dead_scan,
    job_step, attempt_start, custom_lease, group_setting, group_throttle, postponed_job, schedule,
    declared_schedule, schedule_definition, schedule_report,
    crash_count, passed_producer, stopping_lease, stopped_attempt, retry_state,
    discarded_job, imported_job, operator_action, queue_option, queue_pause,
    limit_pause, limit_usage, named_limit, parked_rank, queue}';
  relation regclass;
begin
  foreach relation in array relations loop
    -- The partitioned table has no size of its own.
    if relation = 'done_job'::regclass or pg_relation_size(relation) > 0 then
      execute format('delete from %s', relation);
    end if;
  end loop;
  perform setval(s.seqrelid, s.seqstart, false)
  from pg_sequence s
  join pg_depend d on d.classid = 'pg_class'::regclass and d.objid = s.seqrelid
  where d.refclassid = 'pg_class'::regclass and d.refobjid = any (relations);
end
$$
"""


class Late(str):
    """A step marked by `late`."""


def late(step):
    """Marks a step to run in a session whose clock is two hours ahead."""
    return Late(step)


def lock_all(rows):
    """Returns a step that locks the rows of a table, which a WHERE clause may follow."""
    return f"count(*) from (select from {rows} for update) locked"


@dataclass(frozen=True)
class Race:
    """After the `given` steps, `second` runs while the transaction of `first` is still open."""

    given: Sequence[str]
    first: str
    second: str
    expected: object
    """The value that `second` returns, or the SQLSTATE that it raises."""
    final_jobs: Sequence[tuple[int, str, int, int]]
    """The id, state, attempt and token of every job at the end."""
    commits: bool = True
    """Whether the first transaction commits or rolls back."""
    waits: bool = False
    """Whether `second` blocks until the first transaction ends."""
    then: Mapping[str, object] = field(default_factory=dict)
    """Steps to run afterwards, with their expected results."""
    isolation: str = "read committed"
    """The isolation level of the second session."""

    def __str__(self):
        ending = "commits" if self.commits else "rolls_back"
        name = f"{_label(self.first)}-{ending}-{_label(self.second)}"
        return name if self.isolation == "read committed" else f"{name}-{self.isolation}"


def install_clock(dsn):
    """Replaces the clock of a database with one that a `Late` step can set forward."""
    with psycopg.connect(dsn) as conn:
        conn.execute(CLOCK.read_bytes())


class Stage:
    """The sessions of a database after `install_clock`, reused between tests for speed."""

    def __init__(self, dsn):
        self.dsn = dsn
        self._open = []
        self._idle = []
        self._shared = {}
        self.conn = self.session()

    def fresh(self, *steps):
        """Empties the database, returns all sessions to the pool and runs the steps."""
        for conn in self._open:
            if conn.info.transaction_status != psycopg.pq.TransactionStatus.IDLE:
                conn.close()
        self._open = [conn for conn in self._open if not conn.closed]
        self._idle = list(self._open)
        self._shared = {}
        self.conn = self.session()
        self.conn.execute(RESET)
        self.select(*steps)
        return self

    def close(self):
        for conn in self._open:
            conn.close()

    def session(self, step="", isolation="read committed", *, reuse=True):
        """Returns an unused session. Its clock is ahead if `step` is marked as late."""
        if self._idle and reuse:
            conn = self._idle.pop()
        else:
            conn = psycopg.connect(self.dsn, autocommit=True, application_name="interleaving")
            self._open.append(conn)
        # A step that waits for another session of its own test fails instead of hanging.
        conn.execute("reset all; set search_path = pgq_sql; set statement_timeout = '30s'")
        conn.execute("select set_config('default_transaction_isolation', %s, false)", [isolation])
        if isinstance(step, Late):
            conn.execute("set test.ahead = '2 hours'")
        return conn

    def select(self, *steps):
        """Runs and commits each step in a separate, shared session. Returns the last result."""
        result = None
        for step in steps:
            result = run_step(self._shared_session(step), step)
        return result

    def race(self, race):
        """Runs a `Race` and checks all of its expectations."""
        self.select(*race.given)
        result = interleave(
            self.conn,
            (self.session(race.first), race.first),
            (self.session(race.second, race.isolation), race.second),
            commits=race.commits,
            waits=race.waits,
        )
        assert result == race.expected
        assert {step: self.select(step) for step in race.then} == dict(race.then)
        steps = (race.first, race.second, *race.given, *race.then)
        is_late = any(isinstance(step, Late) for step in steps)
        assert self.job_states(late=is_late) == list(race.final_jobs)

    def job_states(self, *, late=False):
        """Returns (id, state, attempt, token) from all_jobs, which must show every stored row."""
        conn = self._shared_session(Late() if late else "")
        stored = conn.execute(
            "select id from job union all select id from dead_job"
            " union all select id from done_job order by 1"
        ).fetchall()
        shown = conn.execute(
            "select job_id, state, attempt, token from all_jobs order by job_id, state"
        ).fetchall()
        assert [row[:1] for row in shown] == stored
        return shown

    def held(self):
        """Returns (key, job id) for each dedup key that a live job holds."""
        return self.conn.execute(
            "select d.key, d.job_id from dedup d join job j on j.id = d.job_id order by d.key"
        ).fetchall()

    def _shared_session(self, step):
        kind = type(step)
        if kind not in self._shared:
            self._shared[kind] = self.session(step)
        return self._shared[kind]


@contextmanager
def staged(server, template):
    """Yields a `Stage` on a new database."""
    with server.database(template) as name:
        dsn = server.dsn(name, server.owner)
        install_clock(dsn)
        with closing(Stage(dsn)) as stage:
            yield stage


def run_step(conn, step):
    """Returns the first value of a step, or the SQLSTATE that it raises."""
    try:
        return scalar(conn, f"select {step}")
    except psycopg.Error as error:
        return error.sqlstate


def interleave(observer, first, second, *, commits, waits):
    """Returns the result of the second (session, step), run during the first one's transaction."""
    (first_conn, first_step), (second_conn, second_step) = first, second
    with first_conn.transaction(force_rollback=not commits):
        scalar(first_conn, f"select {first_step}")
        if not waits:
            # Some functions catch lock_timeout errors, which would hide an unexpected wait.
            second_conn.execute("set statement_timeout = '5s'")
            return run_step(second_conn, second_step)
        call = Call(second_conn, f"select {second_step}")
        wait_for_lock(observer, second_conn.info.backend_pid)
    return call.end()


def _label(step):
    function = step.split("(")[0].split(" ")[-1]
    return f"late_{function}" if isinstance(step, Late) else function
