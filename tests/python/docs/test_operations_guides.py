"""Runs the examples and checks the figures of the guides to retries and operation."""

import re
import sys
from datetime import timedelta
from types import ModuleType

import pytest

from pgq_sql.testing import drain
from support.pages import code, run_sql, set_clock, text_of

RETRIES = "docs/howto/retries.md"
OPERATE = "docs/howto/operate.md"
WINDOWS = re.findall(
    r"(?m)^\| (\d+) \| (.+) \| (.+) \| (\S+) (\w+) \| (\S+) to (\S+) \5 \|$",
    text_of(f"{RETRIES}#Retry window"),
)


def rounded(window, unit):
    """Format a duration as the table does, with two significant digits."""
    return f"{window / timedelta(**{unit: 1}):.2g}"


def python_blocks(page):
    return re.findall(r"(?ms)^```python\n(.*?)^```", text_of(page))


def test_every_row_of_the_table_of_windows_is_checked():
    assert len(WINDOWS) == len(re.findall(r"(?m)^\| \d", text_of(f"{RETRIES}#Retry window"))) > 0


@pytest.mark.parametrize("row", WINDOWS, ids=lambda row: f"{row[3]} {row[4]}")
def test_a_job_that_always_fails_dies_after_the_window(conn, client, row):
    attempts, delay, max_delay, mean, unit, shortest, longest = row
    conn.execute(
        "select pgq_sql.create_queue('w', %s, retry_delay => %s, retry_max_delay => %s)",
        [int(attempts), delay, max_delay],
    )
    window = conn.execute("select * from pgq_sql.retry_window('w')").fetchone()
    assert [rounded(one, unit) for one in window] == [shortest, mean, longest]

    (start,) = conn.execute("select date_trunc('second', now()) + '1 min'").fetchone()
    base = f"timestamptz '{start}'"
    set_clock(conn, base, 0)
    job_id, _ = conn.execute(
        "select * from pgq_sql.enqueue('w', retry_jitter => '[1,1]')"
    ).fetchone()
    for _ in range(int(attempts)):
        set_clock(conn, base, (client.get_job(job_id).run_at - start).total_seconds())
        conn.execute("select pgq_sql.retry(job_id, token) from pgq_sql.claim('w', 'me')")

    (died,) = conn.execute("select dead_at from pgq_sql.dead_jobs").fetchone()
    assert rounded(died - start, unit) == mean


def test_the_first_row_has_the_defaults(conn, client):
    client.create_queue("w")
    query = """
        select (max_attempts, retry_delay, retry_max_delay) = (%s, %s, %s)
        from pgq_sql.queues where queue = 'w'
    """

    assert conn.execute(query, WINDOWS[0][:3]).fetchone() == (True,)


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
    exec(code(f"{RETRIES}#Change the settings", "python"), {**vars(hooks), "client": client})
    hooks.notify.enqueue("unused")
    client.enqueue("webhooks", {})

    jobs = conn.execute("select max_attempts from pgq_sql.jobs order by job_id").fetchall()
    assert jobs == [(3,), (3,), (15,), (20,)]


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
