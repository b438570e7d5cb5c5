"""A declaration that runs again replaces the earlier one, and a duplicate is rejected."""

import importlib
import sys
from types import ModuleType

import pytest

from pgq_sql import InvalidArgument
from pgq_sql.tasks import Tasks
from pgq_sql.testing import drain

TASK = """
@tasks.task(queue="q")
def greet():
    seen.append({!r})
"""
SCHEDULE = "tasks.schedule(greet.prepare(), cron={!r})\n"
QUEUE = "tasks.queue('q', max_attempts=2)\n"


@pytest.fixture
def names(client, monkeypatch):
    """The variables of a notebook."""
    main = ModuleType("__main__")
    monkeypatch.setitem(sys.modules, "__main__", main)
    vars(main).update(Tasks=Tasks, client=client)
    exec("tasks, seen = Tasks(client), []", vars(main))
    return vars(main)


@pytest.fixture(params=["module", "notebook"])
def run(request, names, tmp_path, monkeypatch):
    """A function that runs the next version of a module or a cell."""
    shared = ModuleType("shared_tasks")
    shared.tasks, shared.seen = names["tasks"], names["seen"]
    monkeypatch.setitem(sys.modules, "shared_tasks", shared)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    monkeypatch.syspath_prepend(tmp_path)

    def module(source):
        (tmp_path / "edited.py").write_text(f"from shared_tasks import seen, tasks\n{source}")
        importlib.invalidate_caches()
        known = sys.modules.get("edited")
        importlib.reload(known) if known else importlib.import_module("edited")

    yield module if request.param == "module" else lambda cell: exec(cell, names)
    sys.modules.pop("edited", None)


def schedules(names, conn):
    names["tasks"].worker().run(until_idle=True)
    return conn.execute("select name, cron from pgq_sql.schedules").fetchall()


def test_the_last_version_runs(run, names, client, conn):
    for _ in range(2):
        run(QUEUE + TASK.format("old") + SCHEDULE.format("0 1 1 1 *"))
    run("\n" + QUEUE + TASK.format("new") + SCHEDULE.format("0 2 1 1 *") + "greet.enqueue()")
    drain(client, names["tasks"], reraise=True)
    assert names["seen"] == ["new"]
    assert schedules(names, conn) == [("greet", "0 2 1 1 *")]


def test_the_schedule_of_another_cell_stays(names, conn):
    for cell in (TASK.format("old"), SCHEDULE.format("0 1 1 1 *"), TASK.format("new")):
        exec(cell, names)
    assert schedules(names, conn) == [("greet", "0 1 1 1 *")]


@pytest.mark.parametrize("run", ["module"], indirect=True)
@pytest.mark.parametrize(
    "source",
    [
        TASK.format(1) + TASK.format(2),
        TASK.format(1) + SCHEDULE.format("@daily") + SCHEDULE.format("@hourly"),
    ],
)
def test_a_duplicate_in_a_module_is_rejected(run, source):
    with pytest.raises(InvalidArgument, match="is already"):
        run(source)


def test_lambdas_cannot_share_a_name(run):
    with pytest.raises(InvalidArgument, match="task same is already registered"):
        run("for n in range(2):\n    tasks.task('same')(lambda n=n: n)")


def test_a_queue_cannot_have_two_sets_of_settings(client):
    tasks = Tasks(client)
    tasks.queue("q", max_attempts=2)
    with pytest.raises(InvalidArgument, match="queue q is already declared with other settings"):
        tasks.queue("q", max_attempts=3)


def test_another_function_cannot_take_the_name(names):
    exec(TASK.format(1), names)
    with pytest.raises(InvalidArgument, match="task greet is already registered"):
        exec("@tasks.task('greet')\ndef other(): ...", names)
    with pytest.raises(InvalidArgument, match="task greet is already registered"):
        exec(TASK.format(2), {**names, "__name__": "another_module"})
