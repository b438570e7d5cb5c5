"""In a terminal, commands ask before they run jobs again that have follow-up jobs."""

import os
from types import SimpleNamespace

import pytest
import typer
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import Client
from pgq_sql.cli import _command
from pgq_sql.cli._commands import dead
from pgq_sql.cli._operations import changes, reruns
from pgq_sql.client import _follow_ups
from support.commands.cli import pgq
from support.commands.terminal import on_a_terminal, read_until

HOOK = {"on_failure": {"queue": "refunds"}}
STREAMS = ("stdin", "stdout", "stderr")
RISK = "Running a job again does not undo its follow-up job, and"

FORMS = {
    "1 2 3": 3,
    "q": 3,
    "q -n 2": 2,
    "--ended-within 1h": 3,
    "--ended-within 1h -n 2": 2,
    "--letters dlq": 3,
    "--letters dlq -n 2": 2,
    "--letters dlq -q q": 3,
}
"""The arguments of each form of `pgq redrive`, and how many of three jobs it selects."""


class Operator:
    """Records the questions. Each answer is a boolean, or a function that runs before a yes."""

    def __init__(self):
        self.questions, self.answers = [], []

    def confirm(self, question, **_):
        self.questions.append(question)
        answer = self.answers.pop(0)
        if not answer:
            raise typer.Abort
        if callable(answer):
            answer()


@pytest.fixture
def operator(monkeypatch):
    """Gives a command in this process three terminals."""
    operator = Operator()
    streams = {name: SimpleNamespace(isatty=lambda: True) for name in STREAMS}
    monkeypatch.setattr(_command, "sys", SimpleNamespace(**streams))
    monkeypatch.setattr(reruns, "confirm", operator.confirm)
    monkeypatch.setattr(reruns, "BATCH", 2)
    monkeypatch.setattr(changes, "BATCH", 2)
    monkeypatch.setattr(_follow_ups, "_CHECKED", 1)
    return operator


def kill_three(client, form="", hook=HOOK):
    """Dead-letter three jobs of q, of which only the second has on_failure."""
    client.create_queue("refunds")
    if "--letters" in form:
        client.create_queue("dlq")
        client.alter_queue("q", dead_letter_queue="dlq")
    for job in [client.enqueue("q", options=options) for options in ({}, hook, {})]:
        client.dead_letter_job(job.job_id)


def live(client):
    return [job.job_id for job in client.find_jobs({"queue": "q", "state": "ready"})]


@pytest.mark.parametrize(("form", "count"), FORMS.items())
def test_the_answer_covers_the_counted_jobs(database, client, operator, form, count):
    def another_dies():
        client.dead_letter_job(client.enqueue("q", options=HOOK).job_id)

    kill_three(client, form)
    operator.answers = [False, another_dies]
    declined = pgq(database, "redrive", *form.split(), fails=True)
    assert (declined.code, live(client)) == (1, [])
    pgq(database, "redrive", *form.split())
    assert live(client) == [1, 2, 3][:count]
    verb = "Replay" if "--letters" in form else "Redrive"
    assert operator.questions == [f"{RISK} 1 of these jobs has one. {verb} {count} jobs?"] * 2


@pytest.mark.parametrize(("form", "count"), FORMS.items())
def test_no_question_without_a_follow_up_job(database, client, operator, form, count):
    kill_three(client, form, hook={})
    pgq(database, "redrive", *form.split())
    assert (len(live(client)), operator.questions) == (count, [])


@pytest.mark.parametrize("form", ["1 2 3", "q", "--ended-within 1h", "--letters dlq"])
@pytest.mark.parametrize("reason", ["--yes", "--json", "--dry-run", *STREAMS])
def test_no_question_for_a_script(database, client, operator, form, reason):
    kill_three(client, form)
    if reason in STREAMS:
        getattr(_command.sys, reason).isatty = lambda: False
    pgq(database, "redrive", *form.split(), *([] if reason in STREAMS else [reason]))
    assert (len(live(client)), operator.questions) == (0 if reason == "--dry-run" else 3, [])


@pytest.mark.parametrize("form", ["q -n 1", "--ended-within 1h -n 1", "1 3"])
def test_only_the_selected_jobs_are_checked(database, client, operator, form):
    kill_three(client)
    pgq(database, "redrive", *form.split())
    assert (live(client)[0], operator.questions) == (1, [])


@pytest.mark.parametrize("form", ["q", "--ended-within 1h"])
def test_another_job_in_the_selection_needs_another_answer(database, client, operator, form):
    def replace_one():
        client.discard_dead([3])
        client.dead_letter_job(2)

    kill_three(client)
    client.redrive([2])
    client.dead_letter_job(client.enqueue("q", options=HOOK).job_id)
    operator.answers = [replace_one, False]
    pgq(database, "redrive", *form.split(), fails=True)
    assert operator.questions[1] == f"{RISK} 2 of these jobs have one. Redrive 3 jobs?"
    assert live(client) == []


@pytest.mark.parametrize(
    ("form", "question"),
    [("2", "Redrive 2 jobs?"), ("--ids 2", "Redrive 2 jobs and restore 1 job?")],
)
def test_trees_and_dependents_are_counted(database, client, operator, form, question):
    client.create_queue("refunds")
    client.enqueue("q", options=HOOK)
    client.enqueue("q", parent_id=1)
    client.enqueue("q", depends_on=[1], on_dead="cancel", options={"keep_done": "1 day"})
    client.dead_letter_job(1)
    assert not client.claim("q", "w")  # a claim applies on_dead
    assert client.get_job(3).state == "cancelled"
    operator.answers = [False]
    pgq(database, "redrive", *form.split(), fails=True)
    assert operator.questions == [f"{RISK} 1 of these jobs has one. {question}"]


@pytest.mark.parametrize("form", ["2", "--ids 2"])
@pytest.mark.parametrize("observer", [False, True])
def test_the_control_capability(database, client, role, operator, form, observer):
    kill_three(client)
    dsn = role()
    pgq(database, "grant", conninfo_to_dict(dsn)["user"], "control", *["observer"] * observer)
    operator.answers = [True]
    pgq(dsn, "redrive", *form.split())
    assert (live(client), len(operator.questions)) == ([2], observer)


@pytest.mark.parametrize(("answer", "code", "jobs"), [(b"\n", 1, []), (b"y\n", 0, [1, 2, 3])])
def test_on_a_terminal(database, client, answer, code, jobs):
    kill_three(client)
    with on_a_terminal(database, "redrive", "q") as (process, terminal):
        read_until(terminal, b"Redrive 3 jobs?")
        os.write(terminal, answer)
        read_until(terminal, b"nothing was changed" if code else b"outcome")
        assert process.wait() == code
    assert live(client) == jobs


@pytest.fixture
def dry_runs(monkeypatch):
    """Records how many jobs each dry run returns."""
    sizes = []

    def record(method):
        def call(*args, **kwargs):
            rows = method(*args, **kwargs)
            if kwargs.get("dry_run"):
                sizes.append(len(rows))
            return rows

        return call

    for name in ("redrive", "redrive_queue", "change_jobs"):
        monkeypatch.setattr(Client, name, record(getattr(Client, name)))
    return sizes


@pytest.mark.parametrize("form", ["q", "q -n 2", "--letters dlq", "--letters dlq -n 2"])
def test_a_large_preview_runs_in_batches(database, client, operator, dry_runs, monkeypatch, form):
    for module in (dead, reruns):
        monkeypatch.setattr(module, "BATCH", 1)
    kill_three(client, form)
    operator.answers = [True]
    pgq(database, "redrive", *form.split())
    count, verb = FORMS[form], "Replay" if "--letters" in form else "Redrive"
    assert operator.questions == [f"{RISK} 1 of these jobs has one. {verb} {count} jobs?"]
    assert (live(client), max(dry_runs)) == ([1, 2, 3][:count], 1)


@pytest.mark.parametrize("form", ["q", "--letters dlq"])
def test_a_large_preview_on_a_router(cluster, operator, monkeypatch, form):
    monkeypatch.setattr(dead, "BATCH", 1)
    for queue in ("q", "refunds", "dlq"):
        cluster.place(queue, 1)
    with Client(cluster.dsn) as front:
        kill_three(front, form)
        operator.answers = [True]
        pgq(cluster.dsn, "redrive", *form.split())
        assert (len(live(front)), len(operator.questions)) == (3, 1)
