"""A job that fails after a newer one has taken its dedup key is reported as cancelled."""

import logging

import pytest

from pgq_sql import DeadLetter, Snooze
from pgq_sql.testing import drain
from support.postgres.servers import wait_until
from support.worker.handlers import SECOND, every_worker, note, outcomes, until_noted, wait_for_note
from support.worker.workers import messages

CANCELLED = "cancelled instead, because a newer job has taken its dedup key"


def request(client, version):
    return client.enqueue("q", version, dedup_key="k", dedup_mode="replace").job_id


async def fail_first_version(job):
    if job.payload == 1:
        note(job.job_id, "started")
        await until_noted(job, "go")
        raise OSError("down")


@every_worker
def test_a_worker_counts_and_logs_the_cancellation(mode, client, conn, caplog):
    first = request(client, 1)
    with mode.running(client, fail_first_version) as worker:
        wait_for_note(conn, first, "started")
        request(client, 2)
        note(first, "go")
        wait_until(lambda: worker.report.acked, 30)
    assert outcomes(worker.report) == {"cancelled": 1, "acked": 1}
    assert messages(caplog.records, logging.WARNING)[-1].endswith(f"{CANCELLED}: OSError: down")


@pytest.mark.parametrize("error", [OSError("down"), DeadLetter("bad"), Snooze(3600 * SECOND)])
def test_a_drain_runs_the_successor_and_not_the_old_job(client, error):
    def handler(job):
        if job.payload == 1:
            request(client, 2)
            raise error

    request(client, 1)
    drained = drain(client, {"q": handler}, with_scheduled=True)
    runs = [(run.job.payload, run.outcome) for run in drained.runs]
    assert (runs, drained.cancelled) == ([(1, "cancelled"), (2, "acked")], 1)
