"""An upgrade does not turn on the history of existing queues."""

import psycopg
import pytest

from pgq_sql._schema import _install


@pytest.mark.parametrize("release", ["0012"])
def test_only_new_queues_get_the_default(old_database):
    with psycopg.connect(old_database, autocommit=True) as conn:
        conn.execute("set search_path = pgq_sql; select create_queue('old')")
        _install.migrate(old_database)
        conn.execute("select create_queue('old'), alter_queue('old', max_running => 9)")
        conn.execute("select create_queue('new')")
        conn.execute("select enqueue(queue), pop(queue) from queues")
        assert conn.execute("select queue from done_jobs").fetchall() == [("new",)]
