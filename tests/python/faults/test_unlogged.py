"""An unlogged installation after a crash, a promotion and a restore."""

import re
import tempfile
from pathlib import Path

import psycopg
import pytest

from pgq_sql._schema._install import migrate
from support.commands.cli import pgq
from support.install import restore
from support.postgres.servers import wait_until
from support.postgres.sql import scalar

SHARD = 9
KEPT = ("queues", "subscriptions", "access_grant", "(select name, cron, every from schedule)")


def session(dsn):
    return psycopg.connect(dsn, autocommit=True, options="-c search_path=pgq_sql")


def settings(conn):
    return [conn.execute(f"select t::text from {name} t order by 1").fetchall() for name in KEPT]


def tables_with_job_ids(conn):
    """Return the tables in which any column of any type contains an id of the shard."""
    pattern = str(SHARD << 46)[:7] + r"\d{8}"
    tables = scalar(conn, "select array_agg(tablename) from pg_tables where schemaname = 'pgq_sql'")
    query = "select exists (select from {} t where t::text ~ %s)"
    return {table for table in tables if scalar(conn, query.format(table), pattern)}


def lease_a_new_job(dsn):
    """Enqueue and claim a job in a new session, and return its id and token."""
    with session(dsn) as conn:
        conn.execute("select enqueue('q')")
        return conn.execute("select job_id, token from claim('q', 'w')").fetchone()


def assert_one_new_epoch(dsn):
    for job_id, token in (lease_a_new_job(dsn) for _ in range(2)):
        assert (job_id // 1_000_000, token >> 32) == (1, 1)


class Installation:
    """An unlogged installation with jobs of every kind."""

    def __init__(self, server):
        self.worker = server.create_role()
        with server.admin() as admin:
            admin.execute("drop database if exists jobs")
            admin.execute(f'create database jobs owner "{server.owner}"')
        self.dsn = server.dsn("jobs", server.owner)
        migrate(self.dsn, shard=SHARD, unlogged=True)
        with session(self.dsn) as conn:
            self.before = restore.populate(conn, self.worker[0])
            conn.execute(
                "select enqueue('paused', priority => 3, options => %s)",
                ['{"external_id": "e", "max_run_time": "1 hour"}'],
            )
            conn.execute("update schedule set tick_at = now(), due_at = now() where name = 'often'")
            conn.execute("select sweep()")
            conn.execute("select pause_schedule('often')")
            self.settings = settings(conn)
            used = {"job", "dead_job", "dedup", "link", "throttle", "job_external_id", "schedule"}
            assert tables_with_job_ids(conn) >= used

    def assert_recovered(self, server):
        """Assert that nothing of the jobs is left, and that the queues work without a repair."""
        with (
            session(server.dsn("jobs", server.owner)) as conn,
            session(server.dsn("jobs", *self.worker)) as worker,
        ):
            assert settings(conn) == self.settings
            assert tables_with_job_ids(conn) == {"schedule"}
            conn.execute(
                """select enqueue('q', '"key"', dedup_key => 'k'), publish('a.b', '"topic"'),
                enqueue('q', '"window"', dedup_key => 'w'), enqueue('limited', '"limit"'),
                enqueue('q', '"group"', group_key => 'g')"""
            )
            leases = restore.claim(worker, "q") | restore.claim(worker, "limited")
            assert {*leases} == {"key", "topic", "window", "limit", "group"}
            for lease in self.before.leases.values():
                assert scalar(worker, "select ack(%s, %s)", *lease) == "gone"
            for job_id, token in leases.values():
                assert job_id >> 46 == SHARD
                assert job_id > self.before.highest + 1_000_000
                assert token > max(old for _, old in self.before.leases.values())
                assert scalar(worker, "select ack(%s, %s)", job_id, token) == "acked"
            worker.execute("select sweep()")
            assert "schedule" not in tables_with_job_ids(conn)
            findings = scalar(conn, "select array_agg(finding) from doctor()")
            assert findings == ["jobs are dying", "unlogged storage"]
            conn.execute("select resume_schedule('often')")
            wait_until(lambda: restore.claim(worker, "ticks"))


@pytest.fixture
def installation(private):
    return Installation(private.server)


def test_a_restart_keeps_the_jobs_and_a_crash_only_the_settings(private, installation):
    private.restart("fast")
    with session(installation.dsn) as conn:
        assert scalar(conn, "select ack(%s, %s)", *installation.before.leases["again"]) == "acked"
        assert scalar(conn, "select job_id from enqueue('q')") < installation.before.highest + 100
        private.node.kill_backend(conn.info.backend_pid)
    private.node.start()
    installation.assert_recovered(private.server)


@pytest.mark.lab
def test_repeated_crashes_before_any_wal_flush_reuse_nothing(private, private_database):
    migrate(private_database, unlogged=True)
    with session(private_database) as conn:
        conn.execute("select create_queue('q'), set_storage('logged'), set_storage('unlogged')")
    private.node.set("alter system set wal_writer_delay = '10 s'")
    leases = []
    for _ in range(3):
        with session(private_database) as first, session(private_database) as second:
            # Only the first session writes WAL for the sequences, and it never commits.
            first.execute("begin; select enqueue('q')")
            second.execute("""select enqueue('q', '"job"')""")
            leases.append(restore.claim(second, "q")["job"])
            private.restart("immediate")
            first.close()
    private.node.set("alter system reset wal_writer_delay")
    for values in zip(*leases, strict=True):
        assert list(values) == sorted(set(values))


@pytest.mark.parametrize("release", ["0006", "head"])
def test_a_crash_is_noticed_after_use_as_a_logged_installation(private, private_database, release):
    """The first enqueue gives lost_ids a value, to which a crash must not return the sequence."""
    with session(private_database) as conn:
        conn.execute("select create_queue('q')")
        with conn.transaction(force_rollback=True):
            conn.execute("select enqueue('q')")
    migrate(private_database, to=release, downgrade=True)
    with session(private_database) as conn:
        conn.execute("select set_storage('unlogged')")
    assert lease_a_new_job(private_database) == (2, 1)
    private.restart("immediate")
    assert_one_new_epoch(private_database)


@pytest.mark.parametrize("moment", ["before", "during"])
def test_an_upgrade_does_not_hide_a_crash(private, private_database, moment):
    migrate(private_database, to="0006", downgrade=True)
    with session(private_database) as conn:
        conn.execute("select set_storage('unlogged'), create_queue('q')")
    assert lease_a_new_job(private_database) == (1, 1)
    with session(private_database) as conn:
        if moment == "during":
            script = pgq(private_database, "sql", "--from=0006").out
            conn.execute("begin;" + re.sub(r"(?im)^(begin|commit);$", "", script))
            assert conn.info.transaction_status == psycopg.pq.TransactionStatus.INTRANS
        private.restart("immediate")
        conn.close()
    migrate(private_database)
    assert_one_new_epoch(private_database)


def test_a_crash_soon_after_the_change_to_logged_reuses_nothing(private, private_database):
    migrate(private_database, unlogged=True)
    draw = """select job_id, nextval('mark_seq_seq'), nextval('throttle_seq_seq')
        from enqueue('q', dedup_key => gen_random_uuid()::text)"""
    with session(private_database) as conn:
        conn.execute("select create_queue('q')")
        conn.execute(draw)
        conn.execute("select set_storage('logged')")
        before = conn.execute(draw).fetchone()
    private.restart("immediate")
    with session(private_database) as conn:
        after = conn.execute(draw).fetchone()
    assert all(new > old for old, new in zip(before, after, strict=True))


@pytest.mark.lab
def test_a_promotion(private):
    with tempfile.TemporaryDirectory(prefix="pgq-standby-") as folder:
        standby = private.node.copy(Path(folder), private.server.port + 1)
        try:
            standby.start()
            installation = Installation(private.server)
            with private.server.admin() as primary, standby.server.admin() as replica:
                # A standby of version 15.18 writes a new unlogged sequence only at a checkpoint.
                primary.execute("checkpoint")
                end = scalar(primary, "select pg_current_wal_flush_lsn()")
                wait_until(lambda: scalar(replica, "select pg_last_wal_replay_lsn() >= %s", end))
                replica.execute("checkpoint")
            private.node.stop("immediate")
            standby.promote()
            installation.assert_recovered(standby.server)
        finally:
            standby.stop("immediate")
            private.node.start()


@pytest.mark.lab
def test_a_crash_after_dump_and_restore(private, installation):
    server, programs = private.server, private.node.bindir
    with server.admin() as admin:
        admin.execute("alter database jobs rename to original")
        admin.execute(f'create database jobs owner "{server.owner}"')
    original = server.dsn("original", server.owner)
    restore.copy(original, installation.dsn, "custom", programs, programs)
    with session(installation.dsn) as restored, session(original) as conn:
        restore.same_rows(restored, conn)
    private.restart("immediate")
    installation.assert_recovered(server)
