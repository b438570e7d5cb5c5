"""How a worker reports a replacement child that starts slowly or cannot start."""

import time
from importlib import import_module

import pytest

from pgq_sql import InvalidState, Worker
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


def test_a_replacement_that_cannot_load_changed_files(client, tmp_path, monkeypatch):
    module = tmp_path / "deployed_in_place.py"
    module.write_text("def handle(job): open(__file__, 'w').close()")
    monkeypatch.syspath_prepend(tmp_path)
    handler = import_module(module.stem).handle
    worker = Worker(client, {"q": handler}, processes=1, max_jobs_per_process=1)
    client.enqueue_many("q", [1, 2])
    with pytest.raises(InvalidState) as raised:
        worker.run(until_idle=True)
    assert raised.value.hint.startswith("The application's files may have changed")
