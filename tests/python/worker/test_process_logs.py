"""A child waits until the parent has emitted each log record."""

import logging
import time

from pgq_sql import Consumer, Worker
from support.apps import process_app as app
from support.postgres.servers import wait_until
from support.worker.workers import PROGRAM_TIMEOUT, SECOND, running


def lines(caplog):
    return [one.getMessage() for one in caplog.records if one.name == "app"]


def test_a_filter_that_the_parent_adds_later_masks_the_next_record(client, caplog, monkeypatch):
    def mask(record):
        record.msg, record.args = record.getMessage().replace("ran", "***"), ()
        return True

    caplog.set_level(logging.INFO)
    worker = Worker(client, {"q": app.logs}, processes=1)
    with running(worker):
        client.enqueue("q")
        wait_until(lambda: worker.report.acked == 1, PROGRAM_TIMEOUT)
        monkeypatch.setattr(logging.getLogger("app"), "filters", [mask])
        client.enqueue_many("q", [1, 2])
        wait_until(lambda: worker.report.acked == 3, PROGRAM_TIMEOUT)
    assert lines(caplog) == ["job ran", "job ***", "job ***"]


def test_each_line_before_a_kill_arrives(client, caplog):
    client.enqueue("q", 200, max_attempts=1)
    assert Worker(client, {"q": app.log_and_die}, processes=1).run(until_idle=True).dead == 1
    assert lines(caplog) == [f"line {n}" for n in range(200)]


def test_a_slow_record_of_the_failure_does_not_count_towards_the_timeout(client, monkeypatch):
    class SlowHandler(logging.Handler):
        def emit(self, _record):
            time.sleep(1.5)

    monkeypatch.setattr(logging.getLogger("pgq_sql"), "handlers", [SlowHandler(logging.ERROR)])
    job_id = client.enqueue("q", max_attempts=1).job_id
    consumer = Consumer(app.bad_exception, timeout=SECOND)
    Worker(client, {"q": consumer}, processes=1).run(until_idle=True)
    assert "Local: <unlocked" in client.get_job(job_id).last_error
