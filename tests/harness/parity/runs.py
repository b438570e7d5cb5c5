"""Runs the program in one kind of worker, and collects what it leaves behind."""

import json
import os
import re
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from datetime import timedelta
from pathlib import Path

import psycopg
from psycopg.conninfo import make_conninfo

from harness.parity.scenario import HOUR, PATIENCE
from pgq_sql import Client
from support.postgres.servers import ROOT

WORKER = "the worker"
"""The case of the results that belong to no job."""
RUN_TIMEOUT = 10 * PATIENCE

TABLES = """
create table written (
  id serial, job_id bigint, level text default current_setting('transaction_isolation'));
create table checked_at_commit (n int unique deferrable initially deferred);
create table counter as select 0 as n"""
UNFINISHED = "select count(*) from pgq_sql.jobs where run_at < now() + interval '30 minutes'"


def cases(setup, scenarios):
    """Yield the name, the scenario and the form of each case."""
    for one in scenarios:
        # A task cannot receive a batch, and a stopped worker would not run the second form.
        if not (setup.typed and (one.batch or one.stops_worker)):
            yield from ((f"{one.name} as {form}", one, form) for form in setup.forms)


def run(dsn, kind, setup, scenarios):
    """Return a list of values for each pair of a case and an aspect. The database must be new."""
    with (
        psycopg.connect(dsn, autocommit=True) as conn,
        Client(dsn) as client,
        tempfile.TemporaryDirectory(prefix="pgq-parity-") as name,
    ):
        directory = Path(name)
        conn.execute(TABLES)
        case_of = _enqueue(client, setup, scenarios)
        settings = {"kind": kind, "setup": setup, "scenarios": [one.name for one in scenarios]}
        (directory / "settings").write_text(json.dumps(settings))
        stops_itself = any(one.stops_worker for one in scenarios)
        _run_worker(conn, _set_level(conn, dsn, setup), directory, stops_itself)

        case_of |= conn.execute("select job_id, payload ->> 'case' from pgq_sql.all_jobs")
        results = defaultdict(list)
        for job_id, case in sorted(case_of.items()):
            for aspect, value in _stored(conn, client, job_id):
                results[case, aspect].append(value)
        for aspect, case, value in _json_lines(directory / "events"):
            results[case or WORKER, aspect].append(value)
        for record in _json_lines(directory / "log"):
            case = case_of.get(record.pop("job_id"), WORKER)
            for aspect, value in _logged(case, record):
                results[case, aspect].append(value)
        results[WORKER, "output"] = (directory / "output").read_text().splitlines()
        return dict(results)


def _enqueue(client, setup, scenarios):
    """Create the queues and the jobs, and return the case of each job."""
    for queue in {"plain", "timed", *(one.queue for one in scenarios)}:
        client.create_queue(queue, max_attempts=2, keep_done=HOUR, retry_delay=timedelta(0))
    client.alter_queue("plain", group_limit=1)
    client.create_limit("provider", 1, HOUR)
    case_of = {}
    for case, one, form in cases(setup, scenarios):
        task = {"task": f"{one.queue} {form}"} if setup.typed else {}
        options = one.options | {"headers": one.options.get("headers", {}) | task}
        payload = {"scenario": one.name, "case": case, "part": 0}
        for _ in range(one.batch or 1):
            case_of[client.enqueue(one.queue, payload, **options).job_id] = case
    return case_of


def _set_level(conn, dsn, setup):
    """Set the default isolation level, unless the program's pool does. Return the worker's DSN."""
    setting = f"database \"{conn.info.dbname}\" set default_transaction_isolation = '{setup.level}'"
    match setup.level_source:
        case "database":
            conn.execute(f"alter {setting}")
        case "role":
            conn.execute(f"alter role current_user in {setting}")
        case "connection string":
            level = setup.level.replace(" ", "\\ ")
            return make_conninfo(dsn, options=f"-c default_transaction_isolation={level}")
    return dsn


def _run_worker(conn, dsn, directory, stops_itself):
    command = [sys.executable, "-c", "from harness.parity.program import main; main()"]
    env = os.environ | {"PGQ_DSN": dsn, "PYTHONPATH": str(ROOT / "tests")}
    with (
        (directory / "output").open("w") as output,
        subprocess.Popen(command, cwd=directory, env=env, stdout=output, stderr=output) as worker,
    ):
        try:
            # After the deadline, the comparison names the jobs that have not ended.
            deadline = time.monotonic() + RUN_TIMEOUT
            while worker.poll() is None and time.monotonic() < deadline:
                if not stops_itself and conn.execute(UNFINISHED).fetchone() == (0,):
                    break
                time.sleep(0.2)
            worker.terminate()
            assert worker.wait(2 * PATIENCE) == 0, (directory / "output").read_text()
        finally:
            worker.kill()


def _stored(conn, client, job_id):
    """Yield the aspects of a job that the database has."""
    if job := client.get_job(job_id):
        yield "jobs", f"{job.state} {job.attempt}"
        values = {"results": job.result, "progress": job.progress, "reason": job.reason}
        yield from ((aspect, value) for aspect, value in values.items() if value is not None)
    for failure in sorted(client.get_job_errors(job_id), key=lambda one: one.number):
        yield "errors", _headline(failure.error)
        before_traceback = _without_ids(re.split(r"\n.*Traceback", failure.error)[0])
        details = [failure.attempt, failure.details, before_traceback, _frames(failure.error)]
        yield "error details", details
    for step in client.get_steps(job_id):
        yield "steps", f"{step.name} {step.outcome} {step.value}"
    rows = conn.execute("select level from written where job_id = %s order by id", [job_id])
    yield from (("rows", level) for (level,) in rows)


def _logged(case, record):
    text = record.pop("text")
    if record["logger"] == "psycopg.transaction":
        yield "rollback", _headline(text)
    elif "the handler was in" in text:
        # The outermost frame in a scenario. Those of libraries depend on the worker.
        yield "location", "".join(re.findall(r"(\w+) \([^()]*scenarios/", text)[-1:])
    # The worker's own INFO records name its label and its kind.
    elif case != WORKER or not text.startswith("INFO"):
        yield "log", _headline(re.sub(r"job \d+ in queue \w+: (task [\w ]+: )?", "", text))
        yield "log details", record | {"frames": _frames(text)}


def _headline(text):
    return _without_ids(text.partition("\n")[0])


def _without_ids(text):
    """Remove the numbers that depend on the order of jobs."""
    return re.sub(r"\b(job|token) \d+", r"\1 N", text)


def _frames(text):
    """Return the frames of a traceback that are in a scenario. The others depend on the worker."""
    return re.findall(r'scenarios/\w+\.py", (line \d+, in \S+)', text)


def _json_lines(path):
    return map(json.loads, path.read_text().splitlines())
