"""The findings of doctor() that need a second session. See also tests/sql/doctor/doctor.sql."""

import pytest

from support.postgres.servers import ROOT
from support.schema.cost import STOPPED_CLOCK, buffers
from support.schema.injection import inject

CLOCK = (ROOT / "tests" / "sql" / "support" / "clock.sql").read_text()

FOUND = """
    select severity, subject, detail from pgq_sql.doctor() where finding = %s
    and (subject like 'queue %%' or subject like 'pid %%')"""


@pytest.fixture
def later(admin, conn):
    """The owner's connection to a database with a queue, whose clock is ten minutes ahead."""
    conn.execute("select pgq_sql.create_queue('q')")
    admin.execute(CLOCK.encode())
    conn.execute("set test.ahead = '10 min'")
    return conn


def found(conn, finding):
    return conn.execute(FOUND, [finding]).fetchall()


@pytest.mark.usefixtures("quick_doctor")
def test_long_transaction(later, connect):
    other = connect(autocommit=False)
    other.execute("set transaction isolation level repeatable read")
    other.execute("select 1")

    ours = [row for row in found(later, "long transaction") if row[1] == f"pid {pid_of(other)}"]

    assert len(ours) == 1
    assert ours[0][0] == "warning"
    assert "idle in transaction" in str(ours[0][2])
    other.rollback()
    assert f"pid {pid_of(other)}" not in [row[1] for row in found(later, "long transaction")]


@pytest.mark.usefixtures("quick_doctor")
def test_a_transaction_that_the_owner_cannot_see(later, admin):
    query = """select severity, detail, hint from pgq_sql.doctor()
        where finding = 'cannot see transactions'"""
    assert later.execute(query).fetchall() == [], "an idle session hides nothing"
    with admin.transaction():
        admin.execute("select pg_current_xact_id()")
        ((_, detail, hint),) = later.execute(query)
        assert f"pid {pid_of(admin)}," in detail
        assert "grant pg_read_all_stats" in hint
        later.execute("insert into pgq_sql.queue_minute (minute, queue_id) values (now(), 0)")
        assert [row[0] for row in later.execute(query)] == ["warning"]


@pytest.mark.usefixtures("quick_doctor")
def test_open_producer(later, connect):
    other = connect(autocommit=False)
    other.execute("select pgq_sql.enqueue('q', priority => 3)")
    later.execute("select pgq_sql.enqueue('q', priority => 3)")
    later.execute("select pgq_sql.pop('q')")
    later.execute("select pgq_sql.sweep()")

    ((severity, subject, detail),) = found(later, "open producer")

    assert (severity, subject) == ("warning", 'queue "q"')
    assert str(detail).startswith("priority 3, since ")
    assert str(detail).endswith(f", pids {pid_of(other)}")
    other.commit()
    later.execute("select pgq_sql.sweep()")
    assert found(later, "open producer") == []


@pytest.mark.usefixtures("quick_doctor")
def test_a_backlog_counts_the_ready_jobs_of_all_priorities(later, conn):
    def enqueue(count, priority):
        conn.execute(
            "select pgq_sql.enqueue('wide', '1', priority => %s) from generate_series(1, %s::int)",
            [priority, count],
        )

    def backlog():
        query = "select detail from pgq_sql.doctor() where finding = 'backlog'"
        return [detail.partition(",")[0] for (detail,) in conn.execute(query)]

    conn.execute("select pgq_sql.create_queue('wide', visibility_timeout => '1 hour')")
    enqueue(999, 0)
    enqueue(5, 1)
    conn.execute("select pgq_sql.claim('wide', 'w', 2)")
    conn.execute("set test.ahead = '16 min'")
    assert backlog() == ["1002 ready"]
    enqueue(7, 0)
    assert backlog() == ["1003 ready or more"]


@pytest.mark.alone
def test_doctor_reads_few_pages_for_each_queue(later):
    def pages():
        return buffers(later, "select * from pgq_sql.doctor()", warm_up=True)

    # doctor reads more pages once the jobs have waited for some time.
    inject(later, STOPPED_CLOCK)
    later.execute("set test.seconds = '0 s'")
    before = pages()
    later.execute("select pgq_sql.create_queue('q' || n) from generate_series(1, 200) n")
    later.execute("select pgq_sql.enqueue('q' || n, '1') from generate_series(1, 200) n")
    assert pages() <= before + 200 * 50
    later.execute("set test.seconds = '360 s'")
    assert len(found(later, "backlog")) == len(found(later, "no live worker")) == 200
    assert pages() <= before + 200 * 80


def pid_of(conn):
    return conn.info.backend_pid
