"""A promoted standby keeps the replicated jobs, and workers reconnect to it.

`make lab ARGS=failover` is the long form.
"""

from datetime import timedelta

import pytest

from harness.load.failover import Cluster, Failovers
from pgq_sql import Client, Worker
from support.postgres.private_server import PrivateServer
from support.worker.workers import Record, running


@pytest.fixture
def cluster(server_programs):
    with PrivateServer(server_programs) as private, Cluster(private) as cluster:
        yield cluster


def test_a_synchronous_standby_keeps_commits_and_the_worker_reconnects(cluster):
    cluster.add_standby(synchronous=True)
    handler = Record()
    with Client(cluster.dsn) as client:
        client.create_queue("q", visibility_timeout=timedelta(hours=1))
        client.create_queue("worked")
        client.enqueue_many("q", ["acked", "running", "ready"])
        acked, leased = client.claim("q", "w", 2)
        client.ack(acked.job_id, acked.token)
        client.enqueue("worked", "before")
        with running(Worker(client, {"worked": handler}, poll_interval=timedelta(seconds=0.2))):
            handler.wait(1)

            cluster.fail_over()

            with Client(cluster.dsn) as promoted:
                assert [job.payload for job in promoted.claim("q", "w", 10)] == ["ready"]
                assert promoted.ack(acked.job_id, acked.token) == "gone"
                assert promoted.ack(leased.job_id, leased.token) == "acked"
                promoted.enqueue("worked", "after")
            handler.wait(2)
    assert handler.payloads == ["before", "after"]


def test_a_lagging_standby_reissues_no_id_or_token(cluster):
    cluster.add_standby(synchronous=False)
    with Client(cluster.dsn) as client:
        client.create_queue("q")
        client.enqueue("q", "replicated")
        cluster.wait_for_replication()
        cluster.stall_replication()
        (stale,) = client.claim("q", "w")
        # More ids than a sequence writes to the WAL in advance.
        lost_ids = [job.job_id for job in client.enqueue_many("q", ["lost"] * 100)]

    cluster.fail_over()

    with Client(cluster.dsn) as client:
        assert client.enqueue("q", "new").job_id > max(lost_ids)
        current, new = client.claim("q", "w", 10)
        assert (current.payload, new.payload) == ("replicated", "new")
        assert client.ack(stale.job_id, stale.token) == "lost"
        assert client.ack(current.job_id, current.token) == "acked"


@pytest.mark.lab
@pytest.mark.parametrize("synchronous", [True, False], ids=["synchronous", "asynchronous"])
def test_failover_under_load(cluster, synchronous):
    run = Failovers(cluster, 1, synchronous=synchronous)

    run.run(1)

    assert not any(run.violations.values()), run.violations
    if synchronous:
        assert not any(run.losses.values()), run.losses
    else:
        assert run.losses["committed jobs lost"] > 0
