"""A declaration that runs again replaces the earlier one, and a duplicate is rejected."""

import ast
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
def names(client):
    return {"__name__": "__main__", "tasks": Tasks(client), "seen": []}


@pytest.fixture(params=["module", "exec", "ipython"])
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

    def ipython(source):
        names["get_ipython"] = None
        for statement in ast.parse(source).body:
            exec(compile(ast.Module([statement], []), f"<cell {hash(source)}>", "exec"), names)

    yield {"module": module, "exec": lambda one: exec(one, names), "ipython": ipython}[
        request.param
    ]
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


def test_a_deleted_schedule_is_forgotten(run, names, conn):
    run(TASK.format("old") + SCHEDULE.format("0 1 1 1 *"))
    run(TASK.format("new"))
    assert schedules(names, conn) == []


def test_the_schedule_of_another_cell_stays(names, conn):
    for cell in (TASK.format("old"), SCHEDULE.format("0 1 1 1 *"), TASK.format("new")):
        exec(cell, names)
    assert schedules(names, conn) == [("greet", "0 1 1 1 *")]


@pytest.mark.parametrize(
    "source",
    [
        TASK.format(1) + TASK.format(2),
        TASK.format(1) + SCHEDULE.format("@daily") + SCHEDULE.format("@hourly"),
        QUEUE + QUEUE,
        "for n in range(2):\n    tasks.task('same')(lambda n=n: n)",
    ],
)
def test_a_duplicate_is_rejected_in_every_run(run, source):
    for version in (source, f"\n{source}"):
        with pytest.raises(InvalidArgument, match="is already"):
            run(version)


def test_another_function_cannot_take_the_name(names):
    exec(TASK.format(1), names)
    with pytest.raises(InvalidArgument, match="task greet is already registered"):
        exec("@tasks.task('greet')\ndef other(): ...", names)
    with pytest.raises(InvalidArgument, match="task greet is already registered"):
        exec(TASK.format(2), {**names, "__name__": "another_module"})
