"""A child process that takes long to start is reported, and is not killed."""

import time

from pgq_sql import Worker
from support.apps.process_app import SlowToLoad
from support.postgres.servers import wait_until
from support.worker.workers import PROGRAM_TIMEOUT, running, set_timings


def test_a_replacement_that_hangs(client, tmp_path, monkeypatch, caplog):
    set_timings(monkeypatch, slow_start=0.5)
    blocker = tmp_path / "blocker"
    worker = Worker(client, {"q": SlowToLoad(blocker)}, processes=1, max_jobs_per_process=2)
    with running(worker):
        wait_until(lambda: worker.health().ready, PROGRAM_TIMEOUT)
        caplog.clear()
        blocker.touch()
        began = time.monotonic()
        client.enqueue_many("q", [1, 2, 3])
        wait_until(lambda: not worker.health().ready, PROGRAM_TIMEOUT)
        assert time.monotonic() - began >= 0.5
        assert worker.health().live
        assert worker.health().problems == ("no child process has finished starting",)
        wait_until(lambda: "is still starting after 1 s" in caplog.text, PROGRAM_TIMEOUT)

        blocker.unlink()
        wait_until(lambda: worker.report.acked == 3, PROGRAM_TIMEOUT)
        assert worker.health().ready
    assert caplog.text.count("is still starting after 0.5 s") == 1
