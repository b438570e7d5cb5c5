"""Stages ordinary incidents against the settings that the README and the guides print.

The experiment reads the settings of the queue, the task and the worker from each page, and runs its
own task with them in real workers. An operator intervenes only where a table says so.

| Incident | Required outcome | Pages |
|---|---|---|
| A service is down for ten minutes | The job succeeds | All |
| The same, in the step of the guide to steps | The step succeeds | All but Celery |
| A job kills its process | At most six workers die | All |
| A job has succeeded | It is kept for 20 hours | All |
| A task names a new queue | The job runs, or the enqueue raises an error | All |
| Six deployments kill a long job | The job succeeds | Those with a worker |
| Ten calls hang once | All jobs succeed | Those with a worker, but Celery |
| A release removes a schedule | The schedule is deleted | FastAPI, Celery, production |
| A job hangs in every attempt | It ends, and a later job runs | FastAPI, production |

The following incidents concern child processes. They run with the commands of the README, the
Django guide and the production guide. The README's worker gets the production guide's role setting.

| Incident | Required outcome |
|---|---|
| The database refuses connections for 40 s | The job is named, counted as `lost`, and succeeds |
| Three killed attempts have waited for a lock | None of their updates commits |
| A job keeps timing out | `doctor` warns during and between attempts |
| An operator then follows the guide to incidents | Another job runs, and the first succeeds later |
| A task times out, or has a segmentation fault | The log names the function that was running |
| A new child hangs in its import | The worker warns, and `/readyz` fails until that child starts |
| A shutdown stops a task after its ack | The log names the job, and announces no second run |
| The metrics directory is missing | A task with `timed` succeeds in its first attempt |
| An operator's cancel kills a child | Ten earlier tasks that flush their buffer lose no message |

The next incidents run with the production guide's systemd command, and the first two of them also
with Django. An operator follows the guides, except where the table says otherwise.

| Incident | Required outcome |
|---|---|
| A rollback finds a queued job with a new argument | The job succeeds in the next release |
| Against the guide, a running worker's files change | The worker names the cause; no job is lost |
| A symlink to the working directory changes | A new child runs the old release |
| A frequent schedule fails, or hangs | It has at most one live job, and continues afterwards |
| A release that pruned a schedule is rolled back | The schedule exists again |
| The same, without the guide's steps | `doctor` warns after 1 and 26 hours, until a restart |
| An old worker restarts in a rollout | `doctor` does not report `missing schedule` |
| The clock was eight hours ahead | `doctor` warns, and its hint restarts the schedule |
| 20,000 jobs flood a group, or a queue | At most five start while they are cancelled |
| The password changes; later all sessions end | No attempt fails, and the listener reconnects |

The password changes on a server that requires TLS and SCRAM, once with a password file and once
with the pool of the guide to connections. The worker has a `--listener-dsn`, and a new child for
each job.

The FastAPI guide's worker also runs in its lifespan, with the printed `app.py` and uvicorn command.
It gets the incidents of the first table and of schedules, the refused connections, the lock, the
metrics directory, the new argument, and those below. A kill follows 30 s after SIGTERM.

| Incident | Required outcome |
|---|---|
| A response streams during a shutdown | The worker releases its job before the kill |
| The server starts during a database outage | Only `/healthz` fails, and the job runs afterwards |
| A schedule's missing queue ends the worker | `/livez` fails; with the queue, a restart succeeds |
| A job blocks the loop, or 33 ignore their timeout | `/livez` fails; they succeed after a restart |
| The password in `PGQ_DSN` changes | `/healthz` fails; the job succeeds after a restart |

To save time, the experiment skips most retry delays, shortens timeouts and the leases of killed
workers, and starts one child process instead of four. It adds `--health-port` to probe `/readyz`.
Schedules tick every second, and hours pass by a change of the queue's clock.
"""

import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from lab.environment import describe, open_server, server_programs
from lab.records import Figures, Outcome
from lab.week.embedded import EMBEDDED
from lab.week.floods import FLOODS
from lab.week.incidents import INCIDENTS
from lab.week.kills import KILLS
from lab.week.passwords import PASSWORDS
from lab.week.releases import RELEASES
from lab.week.schedules import SCHEDULES
from lab.week.setups import read_setups
from lab.week.stage import Stage
from support.install.releases import tree
from support.postgres.servers import ROOT, install
from support.postgres.tls_server import tls_server

SUMMARY = """
The run staged {incidents} incidents in {set-ups} set-ups: outages, jobs that hang or crash,
deployments, rollbacks, floods and changed passwords. Each must end as the manual says. Retry delays
and timeouts are shortened.
"""
STAGED = INCIDENTS | KILLS | SCHEDULES | RELEASES | FLOODS | PASSWORDS | EMBEDDED
WITH_TLS = (*PASSWORDS, "changed password")
STAGES_AT_A_TIME = 4


def add_options(add):
    add("--manual", help="read the pages of a release, such as 0.7")
    add("--pages", nargs="+", help="names of set-ups, such as README")
    add("--incidents", nargs="+", choices=STAGED, metavar="NAME", help="such as history")


def derived_figures(figures: Figures) -> Figures:
    staged = sum(int(str(passed).split(" of ")[1]) for passed in figures.values())
    return {"incidents": staged, "set-ups": len(figures)}


def run(options):
    setups = read_setups(tree(options.manual) if options.manual else ROOT)
    chosen = options.incidents or STAGED
    pages = {
        name: [one for one in setups[name].incidents if one in chosen]
        for name in options.pages or setups
    }
    trials = [(name, one) for name, incidents in pages.items() for one in incidents]
    if not trials:
        raise SystemExit("none of these pages has any of these incidents")
    setting_up = threading.Lock()

    @contextmanager
    def database_for(incident):
        if incident in WITH_TLS:
            with tls_server(server_programs(options.pg)) as tls, tls.database(prefix="lab") as name:
                install(tls.dsn(name, tls.owner))
                yield tls, name
        else:
            with server.database(template, prefix="lab") as name:
                yield server, name

    def survives(trial):
        page, incident = trial
        with database_for(incident) as (its_server, name):
            with setting_up:  # the page's commands run in this process
                stage = Stage(setups[page], its_server, name)
            with stage:
                try:
                    assert STAGED[incident](stage), stage.output()
                except AssertionError as error:
                    print(f"{page}, {incident}: {error}", file=sys.__stdout__)
                    return False
        return True

    with open_server(options.pg) as server, server.database(prefix="lab") as template:
        install(server.dsn(template, server.owner))
        with ThreadPoolExecutor(STAGES_AT_A_TIME) as pool:
            results = dict(zip(trials, pool.map(survives, trials), strict=True))
        figures = {
            name: f"{sum(results[name, one] for one in incidents)} of {len(incidents)}"
            for name, incidents in pages.items()
            if incidents
        }
        failed = [": ".join(trial) for trial in trials if not results[trial]]
        return Outcome(describe(server), figures, {"incidents failed": len(failed)}, failed)
