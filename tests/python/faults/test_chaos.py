"""Killed workers lose no jobs and duplicate no transactional effects.

`make lab ARGS=workers` is the long form.
"""

import pytest

from harness.load import server_ledger
from harness.load.actor_pool import is_drained
from harness.load.actors import create_queue, rows
from harness.load.chaos import FAULT_WEIGHTS, QUEUES, Chaos, ChaosWorker
from support.postgres.servers import wait_until
from support.postgres.sql import scalar


@pytest.mark.parametrize(
    "kind", ["threads", "tasks", pytest.param("children", marks=pytest.mark.lab)]
)
@pytest.mark.fresh
def test_the_job_of_a_killed_worker_takes_effect_once(conn, database, tmp_path, kind):
    server_ledger.create(conn)
    for queue in QUEUES:
        create_queue(conn, queue, lease=600, retry_delay="0")
    conn.execute(
        """select pgq_sql.enqueue('transactional', '{"action": "ack", "seconds": 600}',
             headers => '{"task": "transactional"}')"""
    )
    uncommitted_effect = """
        select 1 from pg_stat_activity where datname = current_database()
          and state = 'idle in transaction' and query like 'insert into ledger.effect%%'
    """
    with ChaosWorker(database, kind, "killed", tmp_path):
        wait_until(lambda: scalar(conn, uncommitted_effect), 60)
    assert rows(conn, "select state, attempt from pgq_sql.jobs") == [("running", 1)]

    # Expire the lease instead of waiting for it, and make the second attempt short.
    conn.execute(
        """update pgq_sql.job set lease_until = now(), payload = payload || '{"seconds": 0}'"""
    )
    with ChaosWorker(database, kind, "successor", tmp_path) as successor:
        wait_until(lambda: is_drained(conn), 60)

    assert rows(conn, "select worker from ledger.effect") == [(successor.name,)]


@pytest.mark.lab
def test_every_kind_of_fault_under_load(private, private_database, tmp_path):
    chaos = Chaos(private, private_database, 1, tmp_path)
    faults = [
        "worker suspended",
        "listeners terminated",
        "worker killed",
        "worker suspended",
        "all sessions terminated",
        "immediate restart",
        "worker suspended",
        "worker killed",
        "fast restart",
        "worker suspended",
    ]

    figures, violations = chaos.run(faults)

    assert [worker.describe() for worker in chaos.failed_workers] == []
    assert not any(violations.values()), violations
    assert all(chaos.faults[fault] for fault in FAULT_WEIGHTS)
    assert figures["jobs"] > 100
    assert figures["settlements of lost leases rejected"]
