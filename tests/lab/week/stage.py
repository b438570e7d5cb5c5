"""A database, an application with default settings, and the application's processes."""

import os
import pickle
import re
import shlex
import shutil
import signal
import tempfile
import time
from contextlib import ExitStack, contextmanager
from dataclasses import asdict
from functools import partial
from pathlib import Path

import psycopg

from support.commands.forked import start_module
from support.integrations.django_project import Project
from support.pages import session, text_of

TIMEOUT = 300
FASTAPI_GUIDE, INCIDENT_GUIDE = "docs/howto/fastapi.md", "docs/howto/incidents.md"
EVENT_STREAM = """
from fastapi.responses import StreamingResponse

@app.get("/events")
async def events():
    async def stream():
        while True:
            yield await asyncio.sleep(1, "event")
    return StreamingResponse(stream())
"""


class Stage(ExitStack):
    def __init__(self, setup, server, database):
        super().__init__()
        self.setup, self.server, self.database = setup, server, database
        self.dsn = dsn = server.dsn(database, server.owner)
        self.environment = os.environ | {"PGQ_DSN": dsn}
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.working_directory = self.folder
        self.queue = "default"
        self._supervised = None
        self._conn = self.enter_context(psycopg.connect(dsn, autocommit=True))
        self.skipped = 0.0
        """The seconds of all retry delays that were skipped."""
        (self.folder / "events").touch()
        shutil.copy(Path(__file__).with_name("app.py"), self.folder)
        if setup.is_django:
            self._project = Project(self.folder, dsn)
            self._project.write("settings.py", "PGQ = {'TASK_MODULES': ['app']}\n")
        if setup.is_embedded:
            self._write_web_application()
        self.execute("select pgq_sql.create_queue(%s)", [self.queue])

    def deploy(self, schedules=(), middleware=(), receipt=None, **task):
        """Release the application. `task` has the arguments of the task's decorator.

        `receipt` adds the "old" or the "new" version of a second task.
        """
        release = asdict(self.setup) | {
            "task": task,
            "schedules": schedules,
            "middleware": middleware,
            "receipt": receipt,
        }
        (self.folder / "release.pickle").write_bytes(pickle.dumps(release))
        if self.setup.is_django:
            self._project.write("settings.py", f"PGQ['MIDDLEWARE'] = {list(middleware)}\n")
            assert self._run(self.folder / "manage.py", "migrate"), self.output()

    def enqueue(self, *kinds):
        return self.evaluate(f"list(map(app.enqueue, {kinds}))")

    def evaluate(self, expression):
        """Evaluate it in a process of the application, and return whether that succeeds."""
        program = f"import app; {expression}"
        if not self.setup.is_django:
            return self._run("-c", program)
        return self._run(self.folder / "manage.py", "shell", "-c", program)

    def worker(self, *options):
        if self.setup.is_embedded:
            printed = re.search(r"uvicorn app:app(.*)", text_of(FASTAPI_GUIDE))[1]
            program = "import uvicorn; uvicorn.main()"
            return self._start("-c", program, "web:app", "--port=0", *shlex.split(printed))
        if self.setup.has_children:
            options = ("--processes=1", *options)
        if self.setup.is_django:
            return self._start(self.folder / "manage.py", "pgq", "worker", *options)
        return self._start("pgq_sql", "worker", "app:tasks", *options)

    def supervise(self, worker):
        """Make `wait` and `until` replace the worker whenever it has exited."""
        self._supervised = worker

    def stop(self, worker):
        worker.terminate()
        worker.join(TIMEOUT)
        # uvicorn raises the signal again after its shutdown.
        expected = -signal.SIGTERM if self.setup.is_embedded else 0
        assert worker.exitcode == expected, self.output()

    @contextmanager
    def database_down(self):
        """End the application's sessions, and refuse new ones. Other stages use the same server."""
        self.server.execute(f"alter database {self.database} allow_connections false")
        self.sql(
            "select pg_terminate_backend(pid) from pg_stat_activity where usename = current_user"
            " and datname = current_database() and pid <> pg_backend_pid()"
        )
        yield
        self.server.execute(f"alter database {self.database} allow_connections true")

    def repair(self):
        """End the outage, and let long jobs finish."""
        (self.folder / "repaired").touch()

    def expire_leases(self):
        self.sql(
            "select pgq_sql.heartbeat(job_id, token, '1 ms'), pg_sleep(0.01)"
            " from pgq_sql.jobs where state = 'running'"
        )
        self.sql("select pgq_sql.sweep_queue(queue) from pgq_sql.queues")

    def command(self, printed, *more):
        """Run a guide's `pgq` command on the application's queue."""
        _, *words = shlex.split(re.sub("mails|imports", self.queue, printed))
        program = [self.folder / "manage.py", "pgq"] if self.setup.is_django else ["pgq_sql"]
        assert self._run(*program, *words, *more), self.output()

    def remedy(self, heading):
        """Return a function for each command in that section of the guide to incidents."""
        return [
            partial(self.command, command) for command, _ in session(f"{INCIDENT_GUIDE}#{heading}")
        ]

    def wait(self, condition, seconds=TIMEOUT):
        """Return whether the condition comes true in time."""
        deadline = time.monotonic() + seconds
        while not condition():
            if time.monotonic() > deadline:
                return False
            if self._supervised and not self._supervised.is_alive():
                self.expire_leases()
                self._supervised = self.worker()
            time.sleep(0.2)
        return True

    def until(self, condition, seconds=TIMEOUT):
        """Like `wait`, but retries run without their delays."""
        return self.wait(lambda: condition() or self._skip_delays(), seconds)

    def count(self, event):
        return (self.folder / "events").read_text().split().count(event)

    def is_empty(self):
        return not self.sql("select from pgq_sql.jobs")

    def warnings(self):
        rows = self.sql("select finding from pgq_sql.doctor() where severity = 'warning'")
        return [finding for (finding,) in rows]

    def job_id(self, kind):
        query = f"select job_id from pgq_sql.all_jobs where payload ->> 'kind' = '{kind}'"
        return self.sql(query)[0][0]

    def records_of(self, kind, level="WARNING"):
        """Return the messages that workers have logged about the job."""
        prefix = rf"{level}.*\bjob {self.job_id(kind)} in queue \S+: "
        return re.findall(f"{prefix}(.*)", self.output())

    def execute(self, statement, parameters=None):
        return self._conn.execute(statement, parameters)

    def sql(self, query):
        return self.execute(query).fetchall()

    def output(self):
        return "".join(path.read_text() for path in self.folder.glob("*/std*"))

    def _write_web_application(self):
        """Write the guide's application, with the experiment's task and one more route."""
        (self.folder / "web.py").write_text(text_of("examples/fastapi/app.py") + EVENT_STREAM)
        (self.folder / "models.py").write_text(text_of("examples/fastapi/models.py"))
        (self.folder / "jobs.py").write_text("from app import client, tasks, work as send_receipt")

    def _skip_delays(self):
        for delay, _ in self.sql(
            "select date_part('epoch', run_at - now()), pgq_sql.promote(job_id)"
            " from pgq_sql.jobs where state = 'scheduled'"
        ):
            self.skipped += delay

    def _start(self, module, *arguments):
        streams = tempfile.mkdtemp(dir=self.folder)
        started = start_module(
            module, arguments, streams, cwd=self.working_directory, env=self.environment
        )
        return self.enter_context(started)

    def _run(self, module, *arguments):
        process = self._start(module, *arguments)
        process.join(TIMEOUT)
        return process.exitcode == 0
