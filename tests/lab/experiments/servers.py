"""Runs the applications of the Flask and Django guides under uWSGI and gunicorn, with a worker.

Each server has two processes and six concurrent visitors. Two added views enqueue a job and wait
for its result, one on the framework's connection and one on a client's own. Each application runs
with a call on import and with an open psycopg pool. Django also runs with that call and its `pool`
option, and always serves the dashboard too. It cannot run if gevent patches after its import. The
record counts the requests that got their own job and result. A plain `make lab` skips the
experiment until you run `.venv/bin/pip install uwsgi`.
"""

import json
import random
import re
import subprocess
import tempfile
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http.client import HTTPException
from importlib.metadata import version
from itertools import product
from pathlib import Path

import psycopg

from lab.environment import describe, installed_database, open_server
from lab.hosting import applications, web_servers
from lab.records import Figures, Outcome
from support.pages import queue_is_empty
from support.postgres.servers import wait_until
from support.worker.resources import WAIT_TIMEOUT

SUMMARY = """
Each of {requests} requests in {configurations} configurations must get its own job and result. The
versions were {versions}. Django [cannot run](howto/django-deploy.md#web-servers) if gevent patches
after its import.
"""
VISITORS = 6
ROUNDS = 2
MAX_ROUNDS = 20
"""Visitors continue after ROUNDS while one process of the server has taken every request."""
VIEWS = ("/joined", "/own")

CORRECT, ENQUEUED = "correct answers", "jobs enqueued"
VIOLATIONS = WRONG, FAILED, UNEXAMINED, JOBS = (
    "requests with another job's id or result",
    "requests that failed or hung",
    "runs in which a process never answered a view",
    "jobs missing, duplicated or not done",
)


def add_options(add):
    add("--only", default="", help="a part of the names of runs, such as 'Flask, uWSGI defaults'")


def missing_programs():
    return [] if web_servers.UWSGI else ["uwsgi"]


def run(options):
    if missing_programs():
        raise SystemExit("uWSGI is not installed: run `.venv/bin/pip install uwsgi`")
    totals, correct, details = Counter(), defaultdict(Counter), []
    with open_server(options.pg) as server, ThreadPoolExecutor() as pool:
        writers = applications.flask, applications.django
        for site, runs in pool.map(lambda write: run_site(server, write, options), writers):
            for web_server, counts in runs:
                totals += counts
                correct[web_server][site.application.name] += counts[CORRECT]
            details += site.details
        described = describe(server)
    if not correct:
        raise SystemExit(f"no run has {options.only!r} in its name")
    figures = {"versions": versions()} | {
        web_server: ", ".join(f"{name} {count}" for name, count in counts.items())
        for web_server, counts in correct.items()
    }
    return Outcome(described, figures, {label: totals[label] for label in VIOLATIONS}, details)


def derived_figures(figures: Figures) -> Figures:
    counts = [str(value) for label, value in figures.items() if label != "versions"]
    requests = sum(map(int, re.findall(r"\d+", " ".join(counts))))
    return {"configurations": len(counts), "requests": requests}


def run_site(server, write, options):
    with installed_database(server) as dsn, tempfile.TemporaryDirectory() as folder:
        site = Site(write(Path(folder), dsn), Path(folder), dsn, random.Random(options.seed))
        return site, list(site.run_all(options.only))


def versions():
    uwsgi = subprocess.check_output([web_servers.UWSGI, "--version"], text=True).strip()
    packages = [f"{name} {version(name)}" for name in ("gunicorn", "gevent", "Flask", "Django")]
    return ", ".join([f"uWSGI {uwsgi}", *packages])


class Site:
    """An application with its folder and database."""

    def __init__(self, application, folder, dsn, rng):
        self.application, self.folder, self.dsn, self.rng = application, folder, dsn, rng
        self.details = []

    def run_all(self, only):
        """Yield the web server and the counts of each selected run."""
        application, environ = self.application, {"PGQ_DSN": self.dsn}
        log, worker_log = self.folder / "web.log", self.folder / "worker.log"
        with web_servers.running(application.worker, worker_log, environ) as worker:
            for web_server, variant in product(web_servers.COMMANDS, application.variants):
                name = f"{application.name}, {web_server}, {variant}"
                # All requests would share one connection of the ORM, which Django rejects.
                cannot_run = (application.name, web_server) == ("Django", web_servers.PATCHED_LATE)
                if cannot_run or only not in name:
                    continue
                with web_servers.serving(web_server, log, environ | {"VARIANT": variant}):
                    counts = self.check()
                assert worker.poll() is None, worker_log.read_text()
                print(f"{name}: {dict(+counts)}", flush=True)
                if any(counts[label] for label in VIOLATIONS):
                    self.details += [f"{name}:", log.read_text()[-2000:]]
                yield web_server, counts

    def check(self):
        """Send the visitors' requests, and compare the answers with the stored jobs."""
        earlier = self.done_jobs()
        answers, counts = self.visit()
        done = self.done_jobs()
        for _, number, answer in answers:
            is_own = answer["result"] == number and done.get(answer["job_id"]) == {"number": number}
            counts[CORRECT if is_own else WRONG] += 1
        counts[UNEXAMINED] = int(not all_have_answered(answers))
        counts[JOBS] = abs(len(done) - len(earlier) - counts[ENQUEUED])
        return counts

    def visit(self):
        """Return the view, the number and the answer of each request to VIEWS, and the counts."""
        answers, counts = [], Counter()
        with ThreadPoolExecutor(VISITORS) as visitors:
            for rounds in range(1, MAX_ROUNDS + 1):
                sent = [
                    (path, body, visitors.submit(web_servers.request, self.folder, path, body))
                    for path, body in self.requests()
                ]
                for path, body, response in sent:
                    try:
                        content = response.result()
                    except (OSError, HTTPException) as error:
                        print(f"{self.application.name}, {path}: {error!r}", flush=True)
                        counts[FAILED] += 1
                        continue
                    if path != self.application.dashboard:
                        counts[ENQUEUED] += 1
                    if path in VIEWS:
                        answers.append((path, body, json.loads(content)))
                if counts[FAILED] or (rounds >= ROUNDS and all_have_answered(answers)):
                    break
        return answers, counts

    def requests(self):
        """Return the paths and bodies of one round."""
        requests = [(view, self.rng.getrandbits(48)) for view in VIEWS * VISITORS]
        requests += [("/orders", {"total": 1})] * 2
        if self.application.dashboard:
            requests.append((self.application.dashboard, None))
        self.rng.shuffle(requests)
        return requests

    def done_jobs(self):
        """Wait for the worker, and return the payload of each done job by its id."""
        with psycopg.connect(self.dsn, autocommit=True) as conn:
            with suppress(AssertionError):  # the caller counts the jobs that are not done
                wait_until(lambda: queue_is_empty(conn), WAIT_TIMEOUT)
            query = "select job_id, payload from pgq_sql.all_jobs where state = 'done'"
            return dict(conn.execute(query).fetchall())


def all_have_answered(answers):
    """A shared session shows only if several processes use it."""
    seen = {(view, answer["pid"]) for view, _, answer in answers}
    return len(seen) >= len(VIEWS) * web_servers.PROCESSES
