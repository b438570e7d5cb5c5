"""A queue that moves to another database by logical replication, while it is in use."""

from __future__ import annotations

import subprocess
from typing import TYPE_CHECKING, LiteralString

import psycopg
import pytest
from psycopg import sql

from pgq_sql._schema import _install
from support.cases import lab
from support.fixtures import CHOICE
from support.install.restore import assert_queues_work, populate, same_rows
from support.install.upgrade import PREVIOUS
from support.postgres.private_server import PrivateServer, bindir_for
from support.postgres.servers import wait_until
from support.postgres.sql import scalar

if TYPE_CHECKING:
    from pathlib import Path


MEANWHILE: LiteralString = """
select cancel(job_id, cascade => true) from enqueue_tree('{"queue": "paused", "children": [{}]}');
select suspend(job_id) from jobs where payload = '"later"';
select resume(job_id) from jobs where payload = '"later"';
select drop_queue('letters');
select enqueue('ticks', '"expired history"', priority => 1);
update job set keep_done = '-2 days' where payload = '"expired history"';
select cancel(job_id) from jobs where payload = '"expired history"';
select count(*) from sweep();
"""
"""Updates and deletes in the tables without a primary key, and history for a new day."""

KEPT_FOREVER = """
insert into done_job (id, queue_id, priority, outcome, run_at, enqueued_at, settings, token,
  attempt, payload, done_at, keep_until)
values (-txid_current(), 1, 0, 'acked', now(), now(), 1, 1, 1, '{}', now(), 'infinity')
"""
"""Inserted directly, because keep_done can be infinite only from PostgreSQL 17 on."""

HISTORY = """
set search_path = pgq_sql;
select create_queue('q', keep_done => '3 days');
select cancel(job_id) from enqueue_many('q', '{1,2}')
"""

SEQUENCES: LiteralString = """
select format('select setval(%L, %s)', format('%I.%I', schemaname, sequencename), last_value)
from pg_sequences where schemaname = 'pgq_sql' and last_value is not null
"""
"""Which replication leaves out; as docs/howto/backup.md describes."""


@pytest.fixture(scope="module")
def publisher(pytestconfig):
    """A server with logical decoding enabled, and the folder of its programs."""
    bindir = bindir_for(pytestconfig.stash[CHOICE])
    if bindir is None:
        pytest.skip("no server that could be restarted")
    with PrivateServer(bindir) as private:
        with private.server.admin() as admin:
            admin.execute("alter system set wal_level = logical")
            admin.execute("alter system set wal_retrieve_retry_interval = '50 ms'")
            admin.execute("alter system set wal_writer_delay = '5 ms'")
        private.restart("fast")
        yield private.server, bindir


@pytest.mark.parametrize("via_root", [False, lab(True)])
@pytest.mark.parametrize("release", ["0001", lab(PREVIOUS)])
def test_a_replica_follows_and_takes_over(publisher, release, via_root):
    server, bindir = publisher
    worker, password = server.create_role()
    with (
        server.database() as old,
        server.database() as new,
        psycopg.connect(server.dsn(old, server.owner), autocommit=True) as conn,
        psycopg.connect(server.dsn(new, server.owner), autocommit=True) as moved,
        server.admin(old) as there,
        server.admin(new) as here,
    ):
        _install.migrate(server.dsn(old, server.owner), to="0001")
        before = populate(conn, worker)
        _install.migrate(server.dsn(old, server.owner), to=release)
        copy_schema(bindir, server.dsn(old), server.dsn(new))
        subscribe(there, here, server.dsn(old), via_root)
        try:
            conn.execute("select revoke_access(%s, 'worker')", [worker])
            catch_up(there, here)
            if release < "0013":
                # The subscriber cannot drop the history of 0001 before its publisher has moved it.
                for name in (new, old):
                    _install.migrate(server.dsn(name, server.owner), to="0013")
                catch_up(there, here)
                if via_root:
                    # The subscriber has received the copies, but not the deletions.
                    moved.execute("delete from pgq_sql.done_job_legacy")
            for name in (new, old):
                _install.migrate(server.dsn(name, server.owner))
                conn.execute(KEPT_FOREVER)
            conn.execute("select grant_access(%s, 'worker')", [worker])
            here.execute(
                f"alter subscription moving refresh publication with (copy_data = {not via_root})"
            )
            conn.execute(MEANWHILE)
            catch_up(there, here)
        finally:
            here.execute("drop subscription moving")
        moved.execute("select pgq_sql.repair()")
        same_rows(moved, conn)
        moved.execute("delete from pgq_sql.done_job where id < 0")
        for (statement,) in conn.execute(SEQUENCES).fetchall():
            moved.execute(statement)
        assert_queues_work(moved, server.dsn(new, worker, password), before)


DECLARED: LiteralString = """
set search_path = pgq_sql;
select create_queue('q');
select declare_schedules('shop', list), report_schedules('w', '{q}', list, 'shop', every => null)
from (select array['{"name": "s", "queue": "q", "cron": "@yearly"}'::jsonb]) l (list)
"""


@pytest.mark.lab
def test_a_replica_receives_the_definitions_of_schedules_from_its_publisher(publisher):
    server, bindir = publisher
    with (
        server.database() as old,
        server.database() as new,
        server.admin(old) as there,
        server.admin(new) as here,
    ):
        _install.migrate(server.dsn(old, server.owner), to="0013")
        there.execute(DECLARED)
        copy_schema(bindir, server.dsn(old), server.dsn(new))
        subscribe(there, here, server.dsn(old), via_root=False)
        try:
            catch_up(there, here)
            _install.migrate(server.dsn(new, server.owner))
            assert scalar(here, "select count(*) from pgq_sql.schedule_definition") == 0
            _install.migrate(server.dsn(old, server.owner))
            here.execute("alter subscription moving refresh publication")
            catch_up(there, here)
        finally:
            here.execute("drop subscription moving")
        for table in ("schedule", "declared_schedule", "schedule_definition", "schedule_report"):
            query = f"select jsonb_agg(t) from pgq_sql.{table} t"
            assert scalar(here, query) == scalar(there, query) is not None


@pytest.mark.lab
def test_an_upgraded_replica_follows_the_sweeps_of_0013(publisher):
    server, bindir = publisher
    with (
        server.database() as old,
        server.database() as new,
        server.admin(old) as there,
        server.admin(new) as here,
    ):
        _install.migrate(server.dsn(old, server.owner), to="0013")
        copy_schema(bindir, server.dsn(old), server.dsn(new))
        subscribe(there, here, server.dsn(old), via_root=False)
        try:
            _install.migrate(server.dsn(new, server.owner))
            there.execute("""
                set search_path = pgq_sql;
                select create_queue('q', keep_done => '1 day');
                select cancel(job_id) from enqueue('q', options => '{"external_id": "a"}');
                select discard_done(1)""")
            for expected in 1, 0:
                catch_up(there, here)
                assert scalar(here, "select count(*) from pgq_sql.discarded_job") == expected
                there.execute("select sweep()")
        finally:
            here.execute("drop subscription moving")


@pytest.mark.parametrize("takes_over", [False, True])
@pytest.mark.lab
def test_a_replica_keeps_the_history_of_0001_until_it_is_moved(publisher, takes_over):
    server, bindir = publisher
    with (
        server.database() as old,
        server.database() as new,
        psycopg.connect(server.dsn(new, server.owner), autocommit=True) as moved,
        server.admin(old) as there,
        server.admin(new) as here,
    ):
        _install.migrate(server.dsn(old, server.owner), to="0001")
        there.execute(HISTORY)
        _install.migrate(server.dsn(old, server.owner), to="0012")
        copy_schema(bindir, server.dsn(old), server.dsn(new))
        subscribe(there, here, server.dsn(old), via_root=False)
        try:
            with pytest.raises(psycopg.Error, match="still has history of release 0001"):
                _install.migrate(server.dsn(new, server.owner))
            _install.migrate(server.dsn(new, server.owner), to="0013")
            assert scalar(there, "select pgq_sql.discard_done(1)") == "discarded"
            catch_up(there, here)
            if not takes_over:
                _install.migrate(server.dsn(old, server.owner), to="0013")
                catch_up(there, here)
                for name in (new, old):
                    _install.migrate(server.dsn(name, server.owner))
                catch_up(there, here)
        finally:
            here.execute("drop subscription moving")
        assert scalar(moved, "select array(select job_id from pgq_sql.done_jobs)") == [2]
        _install.migrate(server.dsn(new, server.owner))
        assert scalar(moved, "select array(select job_id from pgq_sql.list_jobs())") == [2]


def copy_schema(bindir: Path, source: str, target: str) -> None:
    dump = (bindir / "pg_dump", "--schema-only", "--schema=pgq_sql", source)
    text = subprocess.run(dump, check=True, capture_output=True).stdout
    restore = (bindir / "psql", "-Xqo", "/dev/null", "-v", "ON_ERROR_STOP=1", target)
    subprocess.run(restore, check=True, input=text, capture_output=True)


def subscribe(there, here, source, via_root):
    there.execute(
        f"create publication moving for all tables with (publish_via_partition_root = {via_root})"
    )
    # Between databases of one server, the subscription cannot create the slot itself.
    there.execute("select pg_create_logical_replication_slot('moving', 'pgoutput')")
    subscription = sql.SQL(
        "create subscription moving connection {} publication moving with (create_slot = false)"
    )
    here.execute(subscription.format(source))
    catch_up(there, here)


def catch_up(there, here):
    ready = "select bool_and(srsubstate = 'r') from pg_subscription_rel"
    # New WAL wakes the apply worker, which otherwise checks the tables once a second.
    wait_until(lambda: scalar(there, "select txid_current()") and scalar(here, ready), 60)
    written = scalar(there, "select pg_current_wal_lsn()")
    followed = (
        "select confirmed_flush_lsn >= %s from pg_replication_slots where slot_name = 'moving'"
    )
    wait_until(lambda: scalar(there, followed, written), 60)
