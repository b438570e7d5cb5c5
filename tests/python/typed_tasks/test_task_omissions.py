"""What a worker does about the arguments and queues that an application has omitted."""

import logging
import pickle
import subprocess
import sys
from dataclasses import asdict
from datetime import date

import pytest

from pgq_sql import QueueNotFound
from pgq_sql.tasks import Failure, Tasks


def failing_task(client, **options):
    tasks = Tasks(client)
    hook = tasks.task("hook", queue="q")(lambda failure: failure["job_id"])
    return tasks, tasks.task("charge", queue="q", on_failure=hook, **options)(lambda: 1 / 0)


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("annotated", [True, False])
def test_a_follow_up_task_finds_default_arguments(client, annotated):
    tasks, failures = Tasks(client), []

    def typed(failure: Failure):
        failures.append(failure)

    def untyped(failure):
        failures.append(failure)

    hook = tasks.task(queue="q")(typed if annotated else untyped)

    @tasks.task(queue="q", max_attempts=1, on_failure=hook)
    def export(user: int = 0, day: date = date(2020, 1, 2), note=None, write=print):
        raise OSError

    @tasks.task(queue="q")
    def record(untyped, typed: dict): ...

    export.enqueue(7)
    tasks.worker().run(until_idle=True)
    (failure,) = failures
    found = failure.arguments if annotated else failure["arguments"]
    assert (found["user"], found["day"], found["note"]) == (7, "2020-01-02", None)
    for name in ("write", "unknown"):
        with pytest.raises(KeyError):
            found[name]
    # In every other use, the arguments are the stored payload.
    assert found == pickle.loads(pickle.dumps(found)) == {"user": 7}
    assert (asdict(failure) if annotated else failure)["arguments"] == {"user": 7}
    assert record.prepare(found, found).payload == {"untyped": found, "typed": found}
    assert hook.prepare(failure).payload["failure"]["arguments"] == {"user": 7}


@pytest.mark.parametrize(
    ("queues", "levels"), [(None, ["WARNING"]), (["q"], ["INFO"]), (["q", "back*"], [])]
)
def test_a_worker_names_the_declared_queues_that_it_leaves_out(client, caplog, queues, levels):
    tasks, charge = failing_task(client)
    with pytest.raises(QueueNotFound) as raised:
        charge.using(queue="backfill").enqueue()
    assert "a worker's --queue" in raised.value.hint
    tasks.queue("q")
    tasks.queue("letters")
    tasks.queue("backfill", dead_letter_queue="letters")
    tasks.create_queues()
    caplog.set_level(logging.INFO, "pgq_sql")
    tasks.worker(queues).run(until_idle=True)
    records = [one for one in caplog.records if "does not serve" in one.getMessage()]
    assert [one.levelname for one in records] == levels
    assert all("queues: backfill. " in one.getMessage() for one in records)


APPLICATION = """
from pgq_sql import Client
from pgq_sql.tasks import Failure, Tasks

tasks = Tasks(Client({database!r}))

@tasks.task(queue="q")
def hook(failure: Failure):
    print("kind:", failure.arguments["kind"], flush=True)

@tasks.task(queue="q", max_attempts=1, on_failure=hook)
def charge(kind: str = "card"):
    raise OSError

if __name__ == "__main__":
    charge.enqueue()
    tasks.worker(processes=2).run(until_idle=True)
"""


def test_child_processes_find_defaults(client, database, tmp_path):
    (script := tmp_path / "application.py").write_text(APPLICATION.format(database=database))
    done = subprocess.run([sys.executable, script], capture_output=True, text=True, check=True)
    assert done.stdout == "kind: card\n"
