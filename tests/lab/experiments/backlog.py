"""Stages incidents with a large backlog, and expects the worker to keep serving another queue.

One `pgq worker` with the settings of the production guide consumes the affected queue and a
healthy queue, which gets ten jobs a second. The tasks only record their start. Each incident has
its own database and worker. `synchronous_commit` is off, so that other programs' disk writes do not
determine the delays.

| Incident | Backlog of 300,000 jobs | Required progress |
|---|---|---|
| `groups` | 300 groups, each behind a retry in ten minutes | A job behind them runs within 60 s |
| `groups-million` | The same with a million jobs | That job runs within 130 s |
| `expiry` | Expired jobs with `on_failure`, before fresh jobs | Jobs die; half of the usual rate |
| `expiry-alone` | The same without fresh jobs | Jobs die |
| `paused` | 300 paused groups, which are then resumed | As for `groups`; then their jobs run |
| `redrive` | Dead jobs, redriven in one transaction | Other jobs run; after the commit, these do |
| `dependency` | The dependents of a job that the worker acks | They run |
| `tour` | Dead jobs, and as many retrying ones | An operator's commands and pages work |

The experiment observes a backlog for 15 seconds, or until the job behind it has run. It measures
the usual rate in the same queue before the expiry. No worker consumes the follow-up jobs. The
redrive's transaction stays open for ten more seconds, and its queue gets ten jobs a second.

The tour adds a million scheduled and a million done jobs, all with tiny payloads. The errors have
1 kB and three causes: a main one, a second one, and a rare one in the 50 latest jobs. The tour runs
the incident guide's commands, and follows the dashboard's links in Chromium. It then retries and
redrives the rare causes, and cancels the second cause of the retrying jobs. Those commands have a
`statement_timeout` of 5 s. The tour fails on an HTTP error, a timeout or a wrong order of causes.
Each figure that it compares must be exact, a marked lower bound, or a marked estimate within 25%.

In every incident, each healthy job must run exactly once. The time from its enqueue to its start
must be under 2 s, and the median under 0.25 s. No call of the worker may update or delete more than
10,000 jobs, even if it is rolled back.

For a trial, which is not recorded, use `--only expiry redrive` or `--scale 0.1`.
"""

import subprocess
import tempfile
import traceback
from functools import partial
from pathlib import Path

import psycopg

from harness.backlog.incidents import INCIDENTS, JOBS, PARKED, SHARE_OF_USUAL_RATE
from harness.backlog.stage import (
    HEALTHY_JOBS,
    LONGEST_DELAY,
    MEDIAN_DELAY,
    PAYLOAD_BYTES,
    REWRITTEN,
    Stage,
)
from lab.environment import describe, private_server
from lab.records import Figures, Outcome, unexamined
from support.postgres.servers import install

SUMMARY = """
The run staged {incidents} incidents with at least {smallest backlog} jobs each: blocked and paused
groups, mass expiries, a redrive, a dependency, and a tour of the commands and the dashboard. The
worker also ran {healthy jobs} jobs of a healthy queue. In the worst incidents, their median delay
was {median delay} s and the longest {longest delay} s. No call rewrote more than {rewritten} jobs.
During an expiry, fresh jobs ran at {percent of the usual rate}% of the usual rate.
"""
ALONE = True
MAY_BE_ZERO = tuple(f"{name}: {PARKED}" for name in INCIDENTS)
SETTINGS = {"synchronous_commit": "off", "max_wal_size": "'4GB'"}


def add_options(add):
    add("--only", nargs="+", choices=INCIDENTS, help="run only these incidents")
    add("--scale", type=float, default=1, help=f"multiplies the sizes, such as {JOBS:,} jobs")


def run(options):
    return run_incidents(INCIDENTS, options, install)


def run_incidents(incidents, options, install_schema):
    figures, violations, details = {"bytes per payload": PAYLOAD_BYTES}, {}, []
    with private_server(options.pg) as private:
        for setting, value in SETTINGS.items():
            private.node.set(f"alter system set {setting} = {value}")
        for name in options.only or incidents:
            incident = incidents[name]
            jobs = round(incident.jobs * options.scale)
            stage = run_incident(private.server, install_schema, incident, jobs)
            own_figures = {f"{name}: {label}": value for label, value in stage.figures.items()}
            problems = [label for label, count in stage.violations.items() if count]
            problems += [f'"{label}" is 0' for label in unexamined(stage.figures, (PARKED,))]
            line = "; ".join(f"{label}: {value:,}" for label, value in stage.figures.items())
            print(f"{name} {'FAILED' if problems else 'passed'}. {line}", flush=True)
            figures |= own_figures
            violations[f"{name}: failed checks"] = len(problems)
            details += [f"{name}: {text}" for text in problems + stage.details]
        return Outcome(describe(private.server), figures, violations, details)


def run_incident(server, install_schema, incident, jobs):
    with (
        server.database(prefix="lab") as database,
        tempfile.TemporaryDirectory(prefix="pgq-lab-") as folder,
        psycopg.connect(server.dsn(database), autocommit=True) as conn,
    ):
        owner_dsn = server.dsn(database, server.owner)
        install_schema(owner_dsn)
        stage = Stage(conn, server.dsn(database), owner_dsn, Path(folder))
        stage.figures["jobs"] = jobs
        try:
            incident.run(stage, jobs)
        except (AssertionError, psycopg.Error, subprocess.TimeoutExpired):
            # The figures so far and the other incidents are still of use.
            stage.require(False, "the incident ended with an error")
            stage.details.append(traceback.format_exc())
        return stage


def values_of(figures: Figures, label: str) -> list:
    """Returns the figure with this label of each incident."""
    return [value for key, value in figures.items() if key.partition(": ")[2] == label]


def derived_figures(figures: Figures) -> Figures:
    of_all_incidents = partial(values_of, figures)
    return {
        "incidents": len(of_all_incidents("jobs")),
        "smallest backlog": min(of_all_incidents("jobs")),
        "healthy jobs": sum(of_all_incidents(HEALTHY_JOBS)),
        "median delay": max(of_all_incidents(MEDIAN_DELAY)),
        "longest delay": max(of_all_incidents(LONGEST_DELAY)),
        "rewritten": max(of_all_incidents(REWRITTEN)),
        "percent of the usual rate": round(100 * min(of_all_incidents(SHARE_OF_USUAL_RATE))),
    }
