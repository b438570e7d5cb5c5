"""In a logged installation, only one session's failover check reads the storage from pg_class.

faults/test_unlogged.py tests that the value which it gives lost_ids does not hide a later crash.
"""

import pytest

from pgq_sql._schema._install import migrate
from support.fixtures import CHOICE
from support.install import restore
from support.install.upgrade import previous_in_ci
from support.postgres.sql import scalar
from support.schema.injection import inject, redefine

pytestmark = pytest.mark.fresh

ENQUEUE = "select job_id from pgq_sql.enqueue('q')"
LOST_IDS = "select pg_sequence_last_value('pgq_sql.lost_ids')"


def assert_later_sessions_skip_the_catalog(conn, later):
    conn.execute("select pgq_sql.create_queue('q')")
    with conn.transaction(force_rollback=True):
        assert scalar(conn, ENQUEUE) == 1
    inject(conn, redefine("_is_unlogged", "raise 'the catalog was read';"))
    assert scalar(later, ENQUEUE) == 2
    assert scalar(later, "select token from pgq_sql.claim('q', 'w')") == 1


def test_a_new_installation(conn, connect):
    assert_later_sessions_skip_the_catalog(conn, connect())


@pytest.mark.parametrize("release", previous_in_ci(also="0001"))
def test_an_upgraded_installation(old_database, connect):
    migrate(old_database)
    assert_later_sessions_skip_the_catalog(connect(old_database), connect(old_database))


def test_a_restored_installation(pytestconfig, database, empty_database, conn, connect):
    conn.execute("select pgq_sql._handle_failover()")
    programs = restore.programs(pytestconfig.stash[CHOICE])
    restore.copy(database, empty_database, "custom", programs, programs)
    restored = connect(empty_database)
    assert scalar(restored, LOST_IDS) == 0
    assert_later_sessions_skip_the_catalog(restored, connect(empty_database))


@pytest.mark.parametrize("changes", [["unlogged"], ["unlogged", "logged"]], ids=" ".join)
def test_a_change_of_storage(conn, connect, changes):
    for storage in changes:
        connect().execute("select pgq_sql.set_storage(%s)", [storage])
    assert scalar(conn, LOST_IDS) == 0
    assert_later_sessions_skip_the_catalog(conn, connect())


def test_a_read_only_transaction_leaves_the_sequence_empty(conn, connect):
    conn.execute("select pgq_sql._handle_failover(), setval('pgq_sql.lost_ids', 0, false)")
    reader = connect(options="-c default_transaction_read_only=on -c statement_timeout=5s")
    reader.execute("select pgq_sql._handle_failover()")
    assert scalar(conn, LOST_IDS) is None
    assert_later_sessions_skip_the_catalog(connect(), connect())
