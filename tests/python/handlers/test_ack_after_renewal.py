"""Above READ COMMITTED, a renewal fails the ack in a handler's transaction, and a hint says why."""

from datetime import timedelta

import psycopg
import pytest
from psycopg.errors import SerializationFailure

from pgq_sql import BatchConsumer, LeaseLost, testing
from support.worker.handlers import (
    connect,
    in_runners,
    outcomes,
    own_transaction,
    resolved,
    transaction,
)

HINT = "Set visibility_timeout"
REPEATABLE_READ = "set transaction isolation level repeatable read; select 1"


def renew(job):
    with connect() as other:
        other.execute("select pgq_sql.heartbeat(%s, %s)", [job.job_id, job.token])


async def ack_own(job):
    async with own_transaction(job) as conn:
        await resolved(conn.execute(REPEATABLE_READ))
        renew(job)
        await resolved(job.ack(conn=conn))


async def ack_batch(batch):
    async with transaction(batch) as conn:
        await resolved(conn.execute(REPEATABLE_READ))
        renew(batch[0])


@in_runners("threads", "loop", "processes")
@pytest.mark.parametrize("handler", [ack_own, BatchConsumer(ack_batch)], ids=["own", "batch"])
def test_the_log_has_the_hint(mode, client, caplog, handler):
    job_id = client.enqueue("q", max_attempts=1).job_id
    assert outcomes(mode.run(client, {"q": handler})) == {"dead": 1}
    assert "SerializationFailure" in client.get_job(job_id).last_error
    assert HINT in caplog.text


async def outlast_the_snapshots_lease(conn, job):
    """Give `conn` a snapshot in which the lease has expired, although the job keeps it."""
    end_lease = "update pgq_sql.job set lease_until = now() + %s::interval where id = %s"
    with connect() as other:
        # The lock keeps claims and sweeps from recovering the expired lease.
        other.execute("begin")
        other.execute("select pgq_sql.require_lease(%s, %s)", [job.job_id, job.token])
        with connect() as writer:
            writer.execute(end_lease, ["-1 s", job.job_id])
            await resolved(conn.execute(REPEATABLE_READ))
            writer.execute(end_lease, ["1 h", job.job_id])


async def ack_own_late(job):
    async with own_transaction(job) as conn:
        await outlast_the_snapshots_lease(conn, job)
        await resolved(job.ack(conn=conn))


async def step_late(job):
    async with own_transaction(job) as conn:
        await outlast_the_snapshots_lease(conn, job)
        await resolved(job.step("save", lambda: None, conn=conn))


async def ack_batch_late(batch):
    async with transaction(batch) as conn:
        await outlast_the_snapshots_lease(conn, batch[0])


@in_runners("threads", "loop", "processes")
@pytest.mark.parametrize(
    "handler",
    [ack_own_late, step_late, BatchConsumer(ack_batch_late)],
    ids=["own", "step", "batch"],
)
def test_a_transaction_longer_than_the_lease_has_the_hint(mode, client, caplog, handler):
    job_id = client.enqueue("q", max_attempts=1, visibility_timeout=timedelta(hours=1)).job_id
    assert outcomes(mode.run(client, {"q": handler})) == {"dead": 1}
    assert "LeaseLost" in client.get_job(job_id).last_error
    assert HINT in caplog.text


@pytest.mark.parametrize(
    ("level", "is_noticed"), [("read committed", False), ("repeatable read", True)]
)
def test_a_lease_that_is_really_lost_has_no_hint(client, database, level, is_noticed):
    client.enqueue("q")

    def handler(job):
        client.release(job.job_id, job.token)
        if is_noticed:
            job.lost.set()
        with psycopg.connect(database) as conn:
            conn.execute(f"set transaction isolation level {level}")
            job.ack(conn=conn)

    with pytest.raises(LeaseLost) as caught:
        testing.drain(client, {"q": handler}, reraise=True)
    assert HINT not in " ".join(caught.value.__notes__)


def test_the_exception_is_still_that_of_sqlalchemy(client, database):
    sqlalchemy = pytest.importorskip("sqlalchemy")
    engine = sqlalchemy.create_engine(
        "postgresql+psycopg://",
        creator=lambda: psycopg.connect(database),
        poolclass=sqlalchemy.NullPool,
    )
    client.enqueue("q")

    def handler(job):
        with engine.begin() as conn:
            conn.exec_driver_sql(REPEATABLE_READ)
            renew(job)
            job.ack(conn=conn)

    with pytest.raises(sqlalchemy.exc.OperationalError, match=HINT) as caught:
        testing.drain(client, {"q": handler}, reraise=True)
    assert type(caught.value.orig) is SerializationFailure


def test_a_failure_of_the_handlers_own_statement_has_no_hint(client):
    client.enqueue("q")

    def handler(job):
        with job.transaction() as conn:
            conn.execute("do $$ begin raise serialization_failure; end $$")

    with pytest.raises(SerializationFailure) as caught:
        testing.drain(client, {"q": handler}, reraise=True)
    assert not hasattr(caught.value, "__notes__")
