"""A log handler finds the code that logged by skipping the frames of `logging`, as for loguru."""

import inspect
import logging

import pytest

from support.worker.handlers import every_runner

LOGGERS = ["pgq_sql.worker", "pgq_sql.client", "asyncio", "psycopg", "application"]


def origin():
    callers = inspect.stack()[2:]
    return next(one.function for one in callers if one.filename != logging.__file__)


async def log_to_each(job):
    found = {}

    class Bridge(logging.Handler):
        def emit(self, record):
            found[record.name] = origin()

    logging.root.addHandler(bridge := Bridge())
    try:
        for name in LOGGERS:
            logging.getLogger(name).error("hello")
    finally:
        logging.root.removeHandler(bridge)
    return found


@every_runner
def test_a_log_handler_finds_the_caller(mode, client):
    job_id = client.enqueue("q").job_id
    mode.run(client, log_to_each)
    assert client.wait(job_id, 0) == dict.fromkeys(LOGGERS, "log_to_each")


def test_a_record_factory_and_a_filter_find_the_caller(monkeypatch, request):
    found, logger = [], logging.getLogger("pgq_sql.worker")
    original = logging.getLogRecordFactory()

    def factory(*values):
        found.append(origin())
        return original(*values)

    monkeypatch.setattr(logger, "filters", [lambda _: found.append(origin())])
    logging.setLogRecordFactory(factory)
    try:
        logger.error("hello")
    finally:
        logging.setLogRecordFactory(original)
    assert found == [request.node.name] * 2


def test_pytest_can_report_a_failure_from_a_filter(monkeypatch):
    logger = logging.getLogger("pgq_sql.worker")
    monkeypatch.setattr(logger, "filters", [lambda _: pytest.fail("unexpected record")])
    with pytest.raises(pytest.fail.Exception) as caught:
        logger.error("hello")
    assert "unexpected record" in str(caught.getrepr())
