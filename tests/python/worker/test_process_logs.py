"""Each log record of a child is written once, whole, in order, and before its job is settled."""

import logging
import os
import re
import signal
import socket
import subprocess
import sys
import threading
import time
from logging.handlers import RotatingFileHandler
from textwrap import dedent

import pytest

from pgq_sql import Consumer, Worker
from support.apps import process_app as app
from support.postgres.servers import wait_until
from support.worker.workers import PROGRAM_TIMEOUT, SECOND, running


def lines(caplog):
    return [one.getMessage() for one in caplog.records if one.name == "app"]


@pytest.fixture
def use_handler(caplog, monkeypatch):
    """A function that makes its argument the `emit` of the only log handler of the logger."""

    def use(emit):
        handler = logging.Handler()
        handler.emit = emit
        monkeypatch.setattr(logging.getLogger("app"), "handlers", [handler])

    caplog.set_level(logging.INFO)
    return use


APP = """
import logging, logging.handlers, os, signal, time
from pathlib import Path

{setup}
log = logging.getLogger("app")
log.setLevel(logging.INFO)

def write(job):
    Path(f"started{{job.job_id}}").touch()
    while job.payload["together"] > len(list(Path().glob("started*"))):
        time.sleep(0.01)
    for n in range(100):
        log.info("<%d %d %s>", job.job_id, n, "x" * job.payload["size"] * (n % 2))
    if victim := job.payload.get("kill"):
        os.kill(getattr(os, victim)(), signal.SIGKILL)

HANDLERS = dict(q=write)
"""
ROTATING = """logging.basicConfig(
    handlers=[logging.handlers.RotatingFileHandler("log", maxBytes=2000, backupCount=99)]
)"""


@pytest.fixture
def run_command(client, database, tmp_path):
    """A function that runs `pgq worker` with stderr on a pipe, and checks the lines of each job."""

    def run(setup, *, together, size, kill=None):
        (tmp_path / "app.py").write_text(APP.format(setup=setup))
        payload = {"together": together, "size": size, "kill": kill}
        client.enqueue_many("q", [payload] * together, max_attempts=1)
        command = f"-m pgq_sql worker app:HANDLERS --until-idle --processes {together}"
        finished = subprocess.run(
            [sys.executable, *command.split()],
            cwd=tmp_path,
            env=os.environ | {"PGQ_DSN": database},
            capture_output=True,
            text=True,
            pipesize=4096,
            timeout=PROGRAM_TIMEOUT,
            check=False,
        )
        assert finished.returncode == (-signal.SIGKILL if kill == "getppid" else 0)
        text = finished.stderr + "".join(path.read_text() for path in tmp_path.glob("log*"))
        found = re.findall(r"<(\d+) (\d+) (x*)>$", text, re.MULTILINE)
        assert sorted((int(job), int(n), len(rest)) for job, n, rest in found) == [
            (job + 1, n, size * (n % 2)) for job in range(together) for n in range(100)
        ]

    return run


PROGRAM = """
import io, logging, logging.handlers, os, sys
from pathlib import Path
from pgq_sql import Client, Worker

log = logging.getLogger("app")
{code}
if __name__ == "__main__":
    {main}
    assert Worker(Client(), dict(q=handle), processes=1).run(until_idle=True).acked == 1
"""


@pytest.fixture
def run_program(client, database, tmp_path):
    """A function that runs one job with the function `handle` of `code`, after the line `main`."""

    def run(code, *, main="pass", stdout=subprocess.PIPE):
        (tmp_path / "app.py").write_text(PROGRAM.format(code=dedent(code), main=main))
        client.enqueue("q", max_attempts=1)
        finished = subprocess.run(
            [sys.executable, "app.py"],
            cwd=tmp_path,
            env=os.environ | {"PGQ_DSN": database},
            stdout=stdout,
            stderr=subprocess.PIPE,
            text=True,
            timeout=PROGRAM_TIMEOUT,
            check=False,
        )
        assert finished.returncode == 0, finished.stderr
        return finished

    return run


@pytest.mark.skipif(sys.platform != "linux", reason="other systems may not lock a pipe")
def test_long_lines_stay_whole_on_a_pipe(run_command):
    run_command("", together=2, size=20_000)


@pytest.mark.parametrize("size", [50, 20_000])
def test_a_printed_line_is_written_at_once(run_program, size):
    # A datagram socket keeps the bounds of each write.
    reader, writer = socket.socketpair(type=socket.SOCK_DGRAM)
    with reader, writer:
        if size > writer.getsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF):
            pytest.skip("the system has no datagrams of this size")
        run_program(f"def handle(job): print('a', 'x' * {size})", stdout=writer)
        assert reader.recv(2 * size) == b"a " + b"x" * size + b"\n"


def test_the_application_can_wrap_stdout_anew(run_program):
    code = """
        sys.stdout = io.TextIOWrapper(sys.stdout.buffer, "utf-8")
        def handle(job): print(sys.stderr.mode)
    """
    assert run_program(code).stdout == "w\n"


@pytest.mark.skipif(sys.platform != "linux", reason="other systems may not lock a pipe")
def test_a_process_that_hangs_in_its_turn_at_the_pipe_does_not_stop_a_child(run_program):
    code = """
        def handle(job):
            for n in range(1000):
                print(n)
    """
    finished = run_program(code, main="os.lockf(1, os.F_LOCK, 0)")
    assert finished.stdout.split() == [str(n) for n in range(1000)]


@pytest.mark.parametrize(
    ("base", "method", "argument"),
    [("RotatingFileHandler", "emit", "'log'"), ("QueueHandler", "prepare", "Writer()")],
)
def test_a_mask_in_a_method_of_a_subclass_holds(run_program, tmp_path, base, method, argument):
    code = f"""
        class Writer:
            def put_nowait(self, record):
                Path("log").write_text(record.getMessage() + "\\n")
        class Masking(logging.handlers.{base}):
            def {method}(self, record):
                record.args = ("***",)
                return super().{method}(record)
        log.addHandler(Masking({argument}))
        def handle(job): log.error("key=%s", "secret")
    """
    run_program(code)
    assert (tmp_path / "log").read_text() == "key=***\n"


def test_a_fork_of_a_task_does_not_write_what_only_the_parent_can_mask(run_program):
    code = """
        def handle(job):
            if not (pid := os.fork()):
                log.error("key=%s", "secret")
                os._exit(0)
            os.waitpid(pid, 0)
    """
    main = "logging.basicConfig(); logging.root.handlers[0].addFilter(lambda record: False)"
    stderr = run_program(code, main=main).stderr
    assert "key=secret" not in stderr
    assert "a fork lacks the parent's log masks" in stderr


def test_a_child_that_logs_at_import_does_not_rotate_a_file_that_is_due(run_program, tmp_path):
    code = """
        file = logging.handlers.TimedRotatingFileHandler("log", when="midnight")
        log.addHandler(file)
        log.error("imported as %s", __name__)
        def handle(job): log.error("handled")
    """
    # The parent wrote its last line on the previous day.
    main = "file.rolloverAt -= 86400; os.utime('log', (file.rolloverAt - 1,) * 2)"
    run_program(code, main=main)
    assert [path.read_text() for path in sorted(tmp_path.glob("log*"))] == [
        "imported as __mp_main__\nhandled\n",
        "imported as __main__\n",
    ]


def test_a_rotating_file_of_the_import_loses_no_line(run_command, tmp_path):
    run_command(ROTATING, together=2, size=50)
    assert len(list(tmp_path.glob("log*"))) > 3


@pytest.mark.parametrize("kill", ["getpid", "getppid"], ids=["child", "parent"])
@pytest.mark.parametrize("setup", ["", ROTATING], ids=["stderr", "rotating"])
def test_a_kill_loses_no_line(run_command, setup, kill):
    run_command(setup, together=1, size=50, kill=kill)


def test_the_lines_of_each_job_are_in_order_in_files_that_rotate(
    client, caplog, monkeypatch, tmp_path
):
    handler = RotatingFileHandler(tmp_path / "log", maxBytes=300, backupCount=99)
    monkeypatch.setattr(logging.getLogger("app"), "handlers", [handler])
    caplog.set_level(logging.INFO)
    client.enqueue_many("q", range(6))
    Worker(client, {"q": app.log_levels}, processes=2).run(until_idle=True)
    handler.close()
    files = sorted(tmp_path.glob("log*"), key=lambda path: -int(path.suffix[1:] or 0))
    written = [line.split() for path in files for line in path.read_text().splitlines()]
    assert len(files) > 3
    for job_id in "123456":
        assert [int(n) for job, n in written if job == job_id] == list(range(60))


@pytest.mark.parametrize("count", [3, 200])
def test_each_line_before_a_kill_arrives(client, caplog, count):
    caplog.set_level(logging.INFO)
    client.enqueue("q", count, max_attempts=1)
    assert Worker(client, {"q": app.log_and_die}, processes=1).run(until_idle=True).dead == 1
    assert lines(caplog) == [f"line {n}" for n in range(count)]


def test_a_line_arrives_while_its_handler_runs(client, caplog):
    caplog.set_level(logging.INFO)
    job_id = client.enqueue("q", 1).job_id
    with running(Worker(client, {"q": app.log_and_hang}, processes=1)):
        wait_until(lambda: lines(caplog) == ["line 0"], PROGRAM_TIMEOUT)
        client.cancel(job_id)


def test_a_log_handler_that_hangs_does_not_keep_a_timeout_from_freeing_the_slot(
    client, use_handler
):
    released = threading.Event()
    use_handler(lambda _: released.wait())
    hanging = client.enqueue("q", 1, max_attempts=1).job_id
    worker = Worker(client, {"q": Consumer(app.log_lines, timeout=SECOND)}, processes=1)
    with running(worker):
        try:
            wait_until(lambda: worker.report.dead == 1, PROGRAM_TIMEOUT)
            client.enqueue("q", 0)
            wait_until(lambda: worker.report.acked == 1, PROGRAM_TIMEOUT)
        finally:
            released.set()
    assert "time" in client.get_job(hanging).last_error


def test_a_slow_record_of_the_failure_does_not_count_towards_the_timeout(client, monkeypatch):
    class SlowHandler(logging.Handler):
        def emit(self, _record):
            time.sleep(1.5)

    monkeypatch.setattr(logging.getLogger("pgq_sql"), "handlers", [SlowHandler(logging.ERROR)])
    job_id = client.enqueue("q", max_attempts=1).job_id
    consumer = Consumer(app.bad_exception, timeout=SECOND)
    Worker(client, {"q": consumer}, processes=1).run(until_idle=True)
    assert "Local: <unlocked" in client.get_job(job_id).last_error
