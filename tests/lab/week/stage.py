"""A database, an application with a page's settings, and the application's processes."""

import os
import pickle
import shutil
import tempfile
import time
from contextlib import ExitStack
from dataclasses import asdict
from pathlib import Path

import psycopg

from support.commands.forked import start_module
from support.integrations.django_project import Project
from support.pages import create_queues, queue_statements

TIMEOUT = 300
LOCAL_VALUES = {
    "--processes": "1",
    "--health-port": "0",
    "--metrics-port": "0",
    "--metrics-host": "127.0.0.1",
}


class Stage(ExitStack):
    def __init__(self, setup, dsn):
        super().__init__()
        self.setup, self._dsn = setup, dsn
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory()))
        self._conn = self.enter_context(psycopg.connect(dsn, autocommit=True))
        self.skipped = 0.0
        """The seconds of all retry delays that were skipped."""
        (self.folder / "events").touch()
        shutil.copy(Path(__file__).with_name("app.py"), self.folder)
        if setup.django is not None:
            setting = {"TASK_MODULES": ["app"], **setup.django}
            Project(self.folder, dsn).write("settings.py", f"import datetime\nPGQ = {setting}\n")
        for statement in queue_statements(setup.page):
            self.sql(statement)
        create_queues(setup.page, dsn)

    def deploy(self, schedules=(), timeout=None, **task):
        """Release the application. `timeout` shortens the page's timeout, if it has one."""
        if timeout and "timeout" in self.setup.task:
            task["timeout"] = timeout
        release = asdict(self.setup) | {"task": self.setup.task | task, "schedules": schedules}
        (self.folder / "release.pickle").write_bytes(pickle.dumps(release))
        if self.setup.django is not None:
            assert self._run(self.folder / "manage.py", "migrate"), self.output()

    def enqueue(self, *kinds):
        """Enqueue jobs in a process of the application, and return whether it succeeds."""
        program = f"import app; list(map(app.enqueue, {kinds}))"
        if self.setup.django is None:
            return self._run("-c", program)
        return self._run(self.folder / "manage.py", "shell", "-c", program)

    def worker(self, *more):
        given = self.setup.worker
        flags = [LOCAL_VALUES.get(*pair) for pair in zip(["", *given], given, strict=False)]
        if self.setup.django is None:
            return self._start("pgq_sql", "worker", "app:tasks", *flags, *more)
        return self._start(self.folder / "manage.py", "pgq", "worker", *flags, *more)

    def repair(self):
        """End the outage, and let long jobs finish."""
        (self.folder / "repaired").touch()

    def expire_leases(self):
        self.sql(
            "select pgq_sql.heartbeat(job_id, token, '1 ms'), pg_sleep(0.01)"
            " from pgq_sql.jobs where state = 'running'"
        )
        self.sql("select pgq_sql.sweep_queue(queue) from pgq_sql.queues")

    def until(self, condition, seconds=TIMEOUT):
        """Return whether the condition comes true in time. Retries run without their delays."""
        deadline = time.monotonic() + seconds
        while not condition():
            if time.monotonic() > deadline:
                return False
            for delay, _ in self.sql(
                "select date_part('epoch', run_at - now()), pgq_sql.promote(job_id)"
                " from pgq_sql.jobs where state = 'scheduled'"
            ):
                self.skipped += delay
            time.sleep(0.2)
        return True

    def count(self, event):
        return (self.folder / "events").read_text().split().count(event)

    def is_empty(self):
        return not self.sql("select from pgq_sql.jobs")

    def sql(self, query):
        return self._conn.execute(query).fetchall()

    def output(self):
        return "".join(path.read_text() for path in self.folder.glob("*/stderr"))

    def _start(self, module, *arguments):
        streams, env = tempfile.mkdtemp(dir=self.folder), os.environ | {"PGQ_DSN": self._dsn}
        started = start_module(module, arguments, streams, cwd=self.folder, env=env)
        return self.enter_context(started)

    def _run(self, module, *arguments):
        process = self._start(module, *arguments)
        process.join(TIMEOUT)
        return process.exitcode == 0
