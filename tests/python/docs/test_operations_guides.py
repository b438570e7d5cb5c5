"""Runs the examples and checks the figures of the guides to retries and operation."""

import re
import sys
from types import ModuleType

import pytest

from pgq_sql.testing import drain
from support.pages import code, run_sql, text_of

RETRIES = "docs/howto/retries.md"
OPERATE = "docs/howto/operate.md"


def python_blocks(page):
    return re.findall(r"(?ms)^```python\n(.*?)^```", text_of(page))


@pytest.mark.parametrize("page", [RETRIES, OPERATE, "docs/howto/inspect.md"])
@pytest.mark.parametrize("pause", [0.001, 60], ids=["pasted", "read slowly"])
def test_the_sql_returns_what_the_page_shows(conn, page, pause):
    run_sql(conn, page, pause)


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
    exec(code(f"{RETRIES}#Precedence", "python"), {**vars(hooks), "client": client})
    hooks.notify.enqueue("unused")
    client.enqueue("webhooks", {})

    jobs = conn.execute("select max_attempts from pgq_sql.jobs order by job_id").fetchall()
    assert jobs == [(19,), (15,), (102,), (22,)]


def test_the_task_dead_letters_a_malformed_url(hooks, client):
    job_id = hooks.notify.enqueue("not a URL").job_id

    drain(client, hooks.tasks)

    job = client.get_job(job_id)
    assert (job.state, job.reason, job.attempt) == ("dead", "failed", 1)


def test_handler_outcomes(hooks, client):
    ids = [client.enqueue("webhooks", status).job_id for status in (429, 503, 410)]

    drain(client, {"webhooks": lambda job: hooks.check(job.payload)})

    jobs = [client.get_job(job_id) for job_id in ids]
    assert [(job.state, job.attempt, job.last_error) for job in jobs] == [
        ("scheduled", 0, None),
        ("scheduled", 1, "down for maintenance"),
        ("dead", 1, "the endpoint was removed"),
    ]


def test_the_loop_redrives_the_matching_jobs(client):
    client.create_queue("w")
    ids = [client.enqueue("w", {}).job_id for _ in range(2)]
    client.dead_letter_job(ids[0], "timeout after 30 s")
    client.dead_letter_job(ids[1], "refused")

    exec(code(f"{OPERATE}#Change jobs in batches", "python"), {"client": client})

    assert [client.get_job(job_id).state for job_id in ids] == ["ready", "dead"]


def test_the_export_format_lists_the_fields_that_an_import_accepts(conn):
    table = text_of("docs/reference/export-format.md#Records")
    rows = [row.split("|") for row in re.findall(r"(?m)^\| (`.*)\|$", table)]
    assert rows
    for row in rows:
        (record,), required, optional = (set(re.findall(r"`(\w+)`", cell)) for cell in row)
        fields = conn.execute("select known, required from pgq_sql._record_fields(%s)", [record])
        known, needed = fields.fetchone()
        assert (required | optional, required) == (set(known) - {None}, set(needed)), record
