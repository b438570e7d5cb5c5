"""Runs the examples and checks the figures of the guides to retries and operation."""

import re
import sys
from datetime import timedelta
from types import ModuleType

import pytest

from pgq_sql import DeadLetter, Retry, Snooze
from pgq_sql.testing import drain
from support.pages import run_sql, text_of

RETRIES = "docs/howto/retries.md"
OPERATE = "docs/howto/operate.md"


def python_blocks(page):
    return re.findall(r"(?ms)^```python\n(.*?)^```", text_of(page))


@pytest.mark.parametrize("pause", [0.001, 60], ids=["pasted", "read slowly"])
def test_the_sql_returns_what_the_page_shows(conn, pause):
    run_sql(conn, OPERATE, pause)


@pytest.fixture
def hooks(client, database, monkeypatch):
    """The guide's module, with its queue created."""
    monkeypatch.setenv("PGQ_DSN", database)
    module = ModuleType("hooks")
    monkeypatch.setitem(sys.modules, "hooks", module)
    exec("".join(b for b in python_blocks(RETRIES) if b.startswith("# hooks.py")), vars(module))
    with module.tasks.bind(client):
        module.tasks.create_queues()
        yield module


def test_a_call_overrides_its_task_and_a_task_its_queue(hooks, client, conn):
    client.alter_queue("webhooks", retry_for=timedelta(hours=6))
    hooks.notify.using(retry_for=timedelta(hours=1)).enqueue("unused")
    client.enqueue("webhooks", {}, max_attempts=15)
    hooks.notify.enqueue("unused")
    client.enqueue("webhooks", {})

    jobs = conn.execute("select max_attempts from pgq_sql.jobs order by job_id").fetchall()
    assert jobs == [(19,), (15,), (102,), (22,)]


def test_the_task_dead_letters_an_unknown_partner(hooks, client):
    job_id = hooks.notify.enqueue("unknown").job_id

    drain(client, hooks.tasks)

    job = client.get_job(job_id)
    assert (job.state, job.reason, job.attempt) == ("dead", "failed", 1)


def test_handler_outcomes(client):
    outcomes = [
        Snooze(timedelta(minutes=1)),
        Retry(timedelta(minutes=10), "down for maintenance"),
        DeadLetter("the endpoint was removed"),
    ]
    client.create_queue("webhooks")
    ids = [client.enqueue("webhooks", index).job_id for index in range(len(outcomes))]

    def handler(job):
        raise outcomes[job.payload]

    drain(client, {"webhooks": handler})

    jobs = [client.get_job(job_id) for job_id in ids]
    assert [(job.state, job.attempt, job.last_error) for job in jobs] == [
        ("scheduled", 0, None),
        ("scheduled", 1, "down for maintenance"),
        ("dead", 1, "the endpoint was removed"),
    ]


def test_the_export_format_lists_the_fields_that_an_import_accepts(conn):
    table = text_of("docs/reference/export-format.md#Records")
    rows = [row.split("|") for row in re.findall(r"(?m)^\| (`.*)\|$", table)]
    assert rows
    for row in rows:
        (record,), required, optional = (set(re.findall(r"`(\w+)`", cell)) for cell in row)
        fields = conn.execute("select known, required from pgq_sql._record_fields(%s)", [record])
        known, needed = fields.fetchone()
        assert (required | optional, required) == (set(known) - {None}, set(needed)), record
