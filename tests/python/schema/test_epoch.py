"""The epoch only rises, and installations in one database share no session state."""

import psycopg
import pytest

from pgq_sql._schema import _install
from support.postgres.servers import ROOT

pytestmark = pytest.mark.fresh

CLAIM = "select token >> 32 from {0}.enqueue('q'), lateral {0}.claim('q', outcome)"


def set_timeline(conn, timeline, schema="pgq_sql", function="_wal_timeline"):
    conn.execute(
        f"create or replace function {schema}.{function}() returns bigint return {timeline}"
    )


def epoch_of_next_claim(conn, schema="pgq_sql"):
    conn.execute(f"select {schema}.create_queue('q')")
    return conn.execute(CLAIM.format(schema)).fetchone()[0]


def test_failover_pg_upgrade_failover(conn, connect):
    epochs = []
    for timeline in (0, 1, 0, 1, 1):
        set_timeline(conn, timeline)
        epochs.append(epoch_of_next_claim(connect()))
    assert epochs == [0, 1, 2, 3, 3]


@pytest.mark.parametrize(("start", "lost"), [(0, 1), (5, 0)])
def test_a_standby_that_missed_an_epoch_does_not_reuse_it(conn, connect, start, lost):
    set_timeline(conn, start)
    epoch = epoch_of_next_claim(connect())
    set_timeline(conn, lost)
    missed = epoch_of_next_claim(connect())
    conn.execute(f"select setval('pgq_sql.epoch', {epoch}), setval('pgq_sql.timeline', {start})")
    set_timeline(conn, lost + 1)
    assert epoch_of_next_claim(connect()) > missed


@pytest.mark.lab
def test_the_upgrade_starts_at_the_highest_stored_token(database, conn, connect):
    _install.migrate(database, to="0001", downgrade=True)
    for timeline in (3, 0):
        set_timeline(conn, timeline, function="_timeline")
        assert epoch_of_next_claim(connect()) == timeline
    _install.migrate(database)
    assert epoch_of_next_claim(connect()) == 3


def test_raise_epoch(conn, as_role):
    operator = as_role("admin")
    assert epoch_of_next_claim(conn) == 0
    conn.execute(
        "create or replace function pgq_sql._now() returns timestamptz"
        " return timestamptz '2026-01-02 00:30+00'"
    )
    raised = [
        operator.execute("select pgq_sql.raise_epoch(%s)", [at_least]).fetchone()[0]
        for at_least in (None, None, 100, 7)
    ]
    assert raised == [24, 25, 100, 101]
    assert epoch_of_next_claim(conn) == 101
    assert conn.execute("select pgq_sql.ack(1, 1)").fetchone() == ("acked",)
    for at_least in (-1, 2_000_001):
        with pytest.raises(psycopg.errors.InvalidParameterValue, match="between 0 and 2000000"):
            operator.execute("select pgq_sql.raise_epoch(%s)", [at_least])


def test_each_installation_notices_a_failover(database, conn, connect):
    _install.migrate(database, schema="second")
    for schema in ("pgq_sql", "second"):
        assert epoch_of_next_claim(conn, schema) == 0
        set_timeline(conn, 1, schema)
    session = connect()
    assert [epoch_of_next_claim(session, schema) for schema in ("pgq_sql", "second")] == [1, 1]


def test_one_transaction_adds_children_in_two_installations(database, conn):
    _install.migrate(database, schema="second")
    schemas = ("pgq_sql", "second")
    for schema in schemas:
        conn.execute(f"select {schema}.create_queue('q'), {schema}.enqueue('q')")
    with conn.transaction():
        for schema in schemas:
            conn.execute(f"select {schema}.enqueue('q', parent_id => 1)")
    for schema in schemas:
        assert conn.execute(f"select job_id from {schema}.claim('q', 'w', 2)").fetchall() == [(2,)]


def test_installations_use_different_lock_keys(database, conn):
    _install.migrate(database, schema="second")
    calls = (
        "_lane_lock_key(98304)",
        "_bucket_lock_key(98304, '2026-01-01')",
        "_idle_lock_key(1)",
        "_group_lock_key(1, 'g')",
        "_group_lock_key(1, '')",
        "_group_limits_lock_key(1)",
        "_link_lock_key()",
        "_limit_lock_key(1)",
        "_epoch_lock_key()",
        "_channel(1)",
    )
    keys = [
        conn.execute(f"select {schema}.{call}").fetchone()
        for schema in ("pgq_sql", "second")
        for call in calls
    ]
    assert len(set(keys)) == len(keys)


def test_every_setting_name_contains_the_installation():
    lines = (ROOT / "sql/pgq_sql.sql").read_text().splitlines()
    names = [line for line in lines if "'pgq_sql." in line and "dead-letter" not in line]
    assert names
    assert [line for line in names if "::regclass::oid" not in line] == []


def test_every_way_to_create_a_job_notices_a_failover(conn, connect):
    conn.execute("select pgq_sql.create_queue('q'), pgq_sql.subscribe('t', 'q')")
    conn.execute("select pgq_sql.enqueue('q')")
    lines = [line for (line,) in conn.execute("select * from pgq_sql.export_jobs()")]
    conn.execute("select pgq_sql.purge_queue('q')")
    calls = (
        "import_jobs(%(lines)s)",
        "enqueue('q', dedup_key => 'a')",
        "enqueue('q', dedup_key => 'b', group_key => 'g')",
        "enqueue_many('q', '{1}')",
        "enqueue_many('q', '{1}', dedup_keys => '{c}')",
        """enqueue_tree('{"queue": "q", "dedup_key": "d"}')""",
        "publish('t')",
    )
    for timeline, call in enumerate(calls, 1):
        set_timeline(conn, timeline)
        connect().execute(f"select pgq_sql.{call}", {"lines": lines})
        [(newest,)] = conn.execute("select max(id) from pgq_sql.job")
        assert newest > timeline * 1_000_000, call
