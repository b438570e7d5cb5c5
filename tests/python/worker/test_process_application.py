"""How a child process gets the application's handlers and middleware, and its memory limit."""

import logging
import pickle
import sys

import pytest

from pgq_sql import Consumer, InvalidArgument, Report, Worker
from pgq_sql.metrics import timed
from pgq_sql.tracing import traced
from pgq_sql.worker._process._loading import loader_for
from support.apps import middleware_app as app
from support.apps import process_app
from support.install.install_methods import pgq
from support.worker.workers import SECOND

QUEUE_OPTIONS = {"max_attempts": 1, "keep_done": 600 * SECOND}


def results(conn):
    return [one for (one,) in conn.execute("select result from pgq_sql.done_jobs order by job_id")]


def test_a_closure_with_a_name_is_imported(client, conn):
    client.enqueue_many("q", [1, 2])
    handlers = {"q": Consumer(app.HANDLERS["q"])}
    Worker(client, handlers, processes=1).run(until_idle=True)
    assert results(conn) == [[n, "outer", n, True] for n in (1, 2)]


@pytest.mark.parametrize("handler", [lambda: app.tagged("x")(app.count_calls), lambda: lambda _: 1])
def test_a_closure_or_lambda_without_a_name_fails_the_start(client, handler):
    job_id = client.enqueue("q").job_id
    with pytest.raises(InvalidArgument, match="the handler for queue q cannot be") as caught:
        Worker(client, {"q": handler()}, processes=1).run(until_idle=True)
    assert "at module level" in caught.value.hint
    assert client.get_job(job_id).attempt == 0


def test_the_packages_decorators_need_no_name(client, conn):
    client.enqueue("q")
    Worker(client, {"q": traced(timed(app.count_calls))}, processes=1).run(until_idle=True)
    assert results(conn) == [0]


def test_the_child_applies_the_middleware_of_tasks(client, conn):
    with app.tasks.bind(client):
        app.TASKS[0].enqueue()
        app.tasks.worker(processes=1).run(until_idle=True)
    assert results(conn) == [[[7, "exclusive"], "outer", 1, False]]


def loader(client, handler):
    return pickle.dumps(loader_for(Worker(client, {"q": handler})._application))


def test_a_name_with_another_value_in_the_child_fails_the_start(client, monkeypatch):
    data = loader(client, app.HANDLERS["q"])
    monkeypatch.setitem(app.HANDLERS, "q", app.count_calls)
    with pytest.raises(LookupError, match="HANDLERS has another value after an import"):
        pickle.loads(data)()


SET_UP = """
import os, threading
os.environ[f"IMPORTED_BY_{os.getpid()}"] = "yes"

def handlers():
    from lib import locked, set_up
    return {"q": locked(set_up, threading.Lock())}

class App:
    handlers = handlers()
"""
LIBRARY = """
import os
def locked(handler, lock): return lambda job: [handler(job), lock.locked()]
def set_up(job): return os.environ.get(f"IMPORTED_BY_{os.getpid()}")
"""


def test_the_child_imports_the_path_that_the_command_was_given(client, conn, database, tmp_path):
    (tmp_path / "app.py").write_text(SET_UP)
    (tmp_path / "lib.py").write_text(LIBRARY)
    client.enqueue("q")
    pgq(database, "worker", "app:App.handlers", "--processes=1", "--until-idle", cwd=tmp_path)
    assert results(conn) == [["yes", False]]


def test_an_exit_during_the_childs_import_fails_the_command(client, database, tmp_path):
    (tmp_path / "app.py").write_text(
        "import os, sys\n"
        "if os.environ.setdefault('PARENT', str(os.getpid())) != str(os.getpid()): sys.exit(0)\n"
        "HANDLERS = {'q': print}"
    )
    arguments = ("app:HANDLERS", "--processes=1", "--until-idle")
    result = pgq(database, "worker", *arguments, cwd=tmp_path, fails=True)
    assert "pgq: a child process cannot start: SystemExit" in result.err


def run_with_limit(client, payloads, limit):
    client.enqueue_many("q", payloads)
    worker = Worker(
        client, process_app.HANDLERS, processes=1, max_memory_per_process=limit, prefetch=0
    )
    assert worker.run(until_idle=True) == Report(claimed=len(payloads), acked=len(payloads))


@pytest.mark.skipif(sys.platform != "linux", reason="other systems may compress the memory")
def test_a_child_above_the_memory_limit_is_replaced(client, conn, caplog):
    caplog.set_level(logging.INFO)
    ballast = b"x" * process_app.LEAK  # the parent's size does not count
    run_with_limit(client, ["pid", "leak", "pid"], len(ballast))
    first, second, third = results(conn)
    assert first == second != third
    assert caplog.text.count("replacing child process") == 1
    assert f"replacing child process {first}: it uses" in caplog.text


@pytest.mark.lab
def test_a_memory_limit_below_the_size_of_a_new_child(client, conn, caplog):
    run_with_limit(client, ["pid", "pid"], 1)
    assert len(set(results(conn))) == 2
    assert caplog.text.count("each child will run only one call") == 1
