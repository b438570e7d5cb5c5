"""The queues of docs/explanation/choosing.md behave as the page says in each scenario."""

import re
from importlib.metadata import distribution

import psycopg
import pytest

from support.pages import code, set_clock

PAGE = "docs/explanation/choosing.md"
PAST_THE_LEASE = 31


class Table:
    """The page's hand-written queue with one job. A claim is the job's id and its attempt."""

    def __init__(self, conn):
        source = code(PAGE, "sql")
        schema, _, _ = source.partition("-- enqueue")
        self.statements = dict(re.findall(r"(?ms)^-- (\w+)\n(.*?);", source))
        self.conn = conn
        conn.execute(schema)
        self.run("enqueue", "{}")

    def run(self, name, *values):
        statement = self.statements[name]
        used = len(set(re.findall(r"\$\d", statement)))
        return psycopg.RawCursor(self.conn).execute(statement, values[:used])

    def claim(self):
        row = self.run("claim").fetchone()
        return row and row[:2]

    def ack(self, claim):
        return self.run("ack", *claim).rowcount == 1

    def retry(self, claim):
        self.run("retry", *claim)

    def heartbeat(self, claim):
        self.run("heartbeat", *claim)

    def let_pass(self, seconds):
        self.conn.execute("update jobs set run_at = run_at - %s * interval '1 s'", [seconds])


class PgqSql:
    """A queue of pgq_sql with one job. A claim is the job's id and its token."""

    def __init__(self, conn):
        self.conn = conn
        self.elapsed = 0
        conn.execute("select pgq_sql.create_queue('q')")
        conn.execute("select pgq_sql.enqueue('q', '{}')")

    def value(self, query, values=None):
        return self.conn.execute(query, values).fetchone()[0]

    def claim(self):
        return self.conn.execute("select job_id, token from pgq_sql.claim('q', 'w')").fetchone()

    def ack(self, claim):
        return self.value("select pgq_sql.ack(%s, %s)", claim) == "acked"

    def retry(self, claim):
        self.conn.execute("select pgq_sql.retry(%s, %s)", claim)

    def heartbeat(self, claim):
        self.conn.execute("select pgq_sql.heartbeat(%s, %s)", claim)

    def let_pass(self, seconds):
        self.elapsed += seconds
        set_clock(self.conn, "clock_timestamp()", self.elapsed)


@pytest.fixture(params=["table", "pgq_sql"])
def kind(request):
    return request.param


@pytest.fixture
def queue(kind, conn):
    if kind == "pgq_sql":
        return PgqSql(conn)
    return Table(conn)


def stall(queue):
    """Return the claims of a stalled worker and of the worker that now has its job."""
    stalled = queue.claim()
    queue.let_pass(PAST_THE_LEASE)
    second = queue.claim()
    assert stalled
    assert second
    return stalled, second


def test_a_job_without_incidents_runs_once(queue):
    claim = queue.claim()
    assert queue.claim() is None
    assert queue.ack(claim)
    queue.let_pass(PAST_THE_LEASE)
    assert queue.claim() is None


def test_a_stalled_worker_acks(queue):
    stalled, second = stall(queue)

    assert not queue.ack(stalled)
    assert queue.ack(second)


def test_a_stalled_worker_retries(queue):
    stalled, _second = stall(queue)

    queue.retry(stalled)
    queue.let_pass(10)

    assert queue.claim() is None


@pytest.mark.parametrize("function", ["ack", "retry"])
def test_pgq_sql_tells_a_stalled_worker_that_it_lost_the_job(conn, function):
    queue = PgqSql(conn)
    stalled, second = stall(queue)

    assert queue.value(f"select pgq_sql.{function}(%s, %s)", stalled) == "lost"
    assert queue.ack(second)


def test_a_job_crashes_its_worker_every_time(queue, kind):
    runs = 0
    for _ in range(20):
        runs += bool(queue.claim())
        queue.let_pass(PAST_THE_LEASE)

    assert runs == {"table": 5, "pgq_sql": 6}[kind]
    if kind == "pgq_sql":
        assert queue.value("select count(*) from pgq_sql.dead_jobs") == 1


def test_a_handler_runs_longer_than_its_lease(queue):
    claim = queue.claim()

    queue.let_pass(16)
    queue.heartbeat(claim)
    queue.let_pass(16)

    assert queue.claim() is None


def test_a_service_is_down_for_ten_minutes(queue):
    for _ in range(60):
        if claim := queue.claim():
            queue.retry(claim)
        queue.let_pass(10)
    queue.let_pass(3600)

    assert queue.claim()


def test_pgmq_lets_a_stalled_worker_reschedule_and_delete(conn):
    conn.execute(distribution("pgmq").locate_file("pgmq/sql/pgmq.sql").read_text())
    conn.execute("select pgmq.create('q')")
    conn.execute("select pgmq.send('q', '{}')")

    def read(lease):
        return conn.execute("select msg_id from pgmq.read('q', %s, 1)", [lease]).fetchone()

    stalled = read(lease=0)
    assert read(lease=600) == stalled
    assert read(lease=600) is None

    conn.execute("select pgmq.set_vt('q', %s, 0)", stalled)
    assert read(lease=600) == stalled
    assert conn.execute("select pgmq.delete('q', %s::bigint)", stalled).fetchone() == (True,)
