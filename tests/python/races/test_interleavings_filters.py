"""change_jobs tests the filter again after it has locked a job."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.races.interleaving import Race
from support.postgres.servers import wait_for_lock


def change(action, conditions='"payload_has": 1'):
    return f"array_agg(outcome) from change_jobs('{action}', '{{{conditions}}}')"


CLAIM = "job_id from claim('q', 'w')"
REPLACE = "job_id from enqueue('q', '2', dedup_key => 'k', dedup_mode => 'replace')"
CHILD = "job_id from enqueue('q', '2', parent_id => 1)"
CANCEL_READY = change("cancel", '"state": "ready"')
REDRIVE_ALL = change("redrive", '"queue": "q"')
READY = [(1, "ready", 0, 0)]
REDRIVEN = [(1, "ready", 0, 1)]
TREE = [(1, "waiting", 0, 0), (2, "ready", 0, 0)]

ready = ["enqueue('q', '1', dedup_key => 'k')"]
dead = [*ready, CLAIM, "dead_letter(1, 1)"]
dead_child = [*ready, CHILD, CLAIM, "dead_letter(2, 1)"]


@pytest.mark.parametrize(
    "race",
    [
        Race(ready, CLAIM, CANCEL_READY, ["skipped"], [(1, "running", 1, 1)], waits=True),
        Race(ready, CLAIM, CANCEL_READY, ["cancelled"], [], commits=False, waits=True),
        Race(ready, REPLACE, change("cancel"), ["skipped"], READY, waits=True),
        Race(ready, REPLACE, CANCEL_READY, ["cancelled"], [], waits=True),
        Race(ready, REPLACE, change("suspend"), ["skipped"], READY, waits=True),
        Race(ready, CHILD, change("cancel"), ["has children"], TREE, waits=True),
        Race(dead, change("redrive"), change("discard"), ["skipped"], REDRIVEN, waits=True),
        Race(dead, change("discard"), change("redrive"), ["skipped"], [], waits=True),
        Race(
            dead_child, "cancel(1)", REDRIVE_ALL, ["parent ended"], [(2, "dead", 1, 1)], waits=True
        ),
    ],
    ids=str,
)
def test_a_job_changes_before_it_is_locked(stage, race):
    stage.race(race)


def test_a_waiting_batch_has_not_locked_later_jobs(conn, connect):
    """Two batches that each held a part of their common jobs would deadlock."""
    other = connect()
    other.execute("set search_path = pgq_sql")
    conn.execute("select pgq_sql.create_queue('q'), pgq_sql.enqueue_many('q', '{1,1}')")
    with ThreadPoolExecutor() as pool, conn.transaction():
        conn.execute("select from pgq_sql.job where id = 1 for update")
        batch = pool.submit(other.execute, f"select {CANCEL_READY}")
        wait_for_lock(conn, other.info.backend_pid)
        conn.execute("select from pgq_sql.job where id = 2 for update nowait")
    assert batch.result().fetchone() == (["cancelled", "cancelled"],)
