"""The production guide's worker survives outages, and names each job that they interrupt.

The experiments `crashes`, `failover`, `network` and `pooler` are the long forms.
"""

import asyncio
from contextlib import suppress
from datetime import timedelta
from functools import partial
from types import SimpleNamespace

import pytest

from harness.load import attempts
from harness.load.failover import Cluster
from harness.load.production import ProductionWorkers
from pgq_sql import Snooze
from support.postgres.private_server import PrivateServer


@pytest.mark.lab
def test_a_restart_and_a_failover(server_programs):
    with (
        PrivateServer(server_programs) as private,
        Cluster(private) as cluster,
        ProductionWorkers(cluster.dsn, seed=1, hang_rate=0) as production,
    ):
        production.outage(partial(private.node.stop, "fast"), private.node.start)
        cluster.add_standby(synchronous=True)
        production.outage(cluster.kill_primary, cluster.promote)

        report = production.finish()

        assert not any(report.violations.values()), (report.violations, report.details)
        assert all(report.figures.values()), report.figures
        # The check notices if any of the workers is silent.
        for worker in production.workers:
            worker.log.write_text("")
            assert attempts.LogAudit(production.folder, [worker]).unnamed()


NAMED = "2026-01-01 00:00:00,000 WARNING pgq_sql.worker: job 7 in queue q: lease lost\n"
CANCELLED = asyncio.CancelledError()


@pytest.mark.parametrize(
    ("errors", "log", "missing"),
    [
        pytest.param([None], "", 0, id="success"),
        pytest.param([Snooze(timedelta(0)), None], "", 0, id="snooze"),
        pytest.param([None, None], "", 1, id="silent loss of a lease"),
        pytest.param([CANCELLED], "", 1, id="silent stop"),
        pytest.param([CANCELLED], NAMED, 0, id="named stop"),
        pytest.param([CANCELLED], NAMED.replace("job 7", "job 77"), 1, id="another job"),
        pytest.param([CANCELLED], NAMED.replace("WARNING", "INFO"), 1, id="no warning"),
        pytest.param([ValueError(), CANCELLED], NAMED, 1, id="one record for two attempts"),
    ],
)
def test_the_audit_finds_attempts_missing_from_the_log(monkeypatch, tmp_path, errors, log, missing):
    worker = SimpleNamespace(name="worker", log=tmp_path / "log")
    worker.log.write_text(log)
    monkeypatch.setenv(attempts.WORKER, worker.name)
    monkeypatch.setenv(attempts.FOLDER, str(tmp_path))

    @attempts.recorded
    def handle(job):
        if error := errors[job.token]:
            raise error

    for token in range(len(errors)):
        with suppress(Snooze, ValueError, asyncio.CancelledError):
            handle(SimpleNamespace(job_id=7, token=token))

    assert len(attempts.LogAudit(tmp_path, [worker]).unnamed()) == missing
