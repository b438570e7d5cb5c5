"""The records of a logger without filters, which reach the parent in one round trip."""

import logging

from pgq_sql import Worker
from support.apps import process_app as app
from support.postgres.servers import wait_until
from support.worker.workers import PROGRAM_TIMEOUT, running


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
