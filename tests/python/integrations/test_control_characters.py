"""User text cannot forge a log line or send commands to a terminal."""

import importlib
import json
import logging
import pkgutil

import pytest

import pgq_sql
from support.commands.cli import pgq

TEXT = "ä%s\x1b[35m\x07\x7f\x9b\u061c\u200f\u2028\u202e\u2066\rY"
ESCAPED = r"ä%s\x1b[35m\x07\x7f\x9b\u061c\u200f\u2028\u202e\u2066\rY"
NOT_IMPORTABLE = ("__main__", "django.admin", "django.models")


def test_every_logger(caplog):
    modules = (
        importlib.import_module(found.name)
        for found in pkgutil.walk_packages(pgq_sql.__path__, "pgq_sql.")
        if not found.name.endswith(NOT_IMPORTABLE) and "._migrations" not in found.name
    )
    values = (value for module in modules for value in vars(module).values())
    # isinstance would evaluate the lazy settings of Django.
    kinds = logging.Logger, logging.LoggerAdapter
    names = {value.name for value in values if issubclass(type(value), kinds)}
    assert "pgq_sql.metrics" in names
    for name in names:
        logging.getLogger(name).error("failed: %s", ValueError(TEXT + "\n\udc80"))
        assert caplog.messages[-1] == rf"failed: {ESCAPED}\n\udc80", name
        logging.getLogger(name).error("failed: %s", "ä")
        assert caplog.records[-1].msg == "failed: %s"


@pytest.mark.parametrize("options", [{}, {"processes": 1}])
def test_task_name(client, caplog, options):
    for task in (TEXT, 7):
        client.enqueue("q", headers={"task": task}, max_attempts=1)
    pgq_sql.Worker(client, {"q": json.loads}, **options).run(until_idle=True)
    records = {record.job_id: record for record in caplog.records if hasattr(record, "job_id")}
    assert records[1].message.startswith(f"job 1 in queue q: task {ESCAPED}: dead-lettered")
    assert records[2].message.startswith("job 2 in queue q: dead-lettered")
    assert [getattr(records[n], "task", None) for n in (1, 2)] == [ESCAPED, None]


def test_worker_and_cli(client, database, caplog):
    def fail(job):
        raise ValueError(job.payload)

    job_id = client.enqueue("q", TEXT, max_attempts=1).job_id
    pgq_sql.Worker(client, {"q": fail}).run(until_idle=True)
    assert f"job {job_id} in queue q: dead-lettered: ValueError: {ESCAPED}" in caplog.messages
    document = pgq(database, "dead", "--json").out
    assert TEXT in json.loads(document)[0]["last_error"]
    error = pgq(database, "enqueue", TEXT, fails=True).err
    for output in (document, pgq(database, "dead").out, error):
        assert output.replace("\n", "").isprintable()
