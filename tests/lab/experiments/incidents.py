"""Stages ordinary incidents against workers with default settings.

The queue has no settings, and the task has only a timeout, in the incidents in which it hangs. The
plain `pgq worker` runs it in threads or as a coroutine, or `manage.py pgq worker` does. A
supervisor restarts a worker that exits. An operator intervenes only where a table says so.

| Incident | Required outcome |
|---|---|
| A service is down for ten minutes, also in a step | The job succeeds |
| The database refuses connections for 40 s | The log names the job, which succeeds |
| A job kills its process | At most six workers die |
| A job has succeeded | It is kept for 20 hours |
| A task names a new queue | The worker creates the queue, and runs its job |
| Six deployments kill a long job | The job succeeds in its first attempt |
| Fifty calls hang once | All jobs succeed |
| A job hangs in every attempt | It ends, and a later job runs |
| A thread works for four times its timeout | No retry starts meanwhile, and the job succeeds |
| A release removes a schedule | That schedule stops, and another continues |
| The metrics directory is missing | A task with `timed` succeeds in its first attempt |
| An operator rolls back a task with a new argument | Its queued job succeeds in the next release |

A Celery task, which asks for its retries, gets six of them. The worker in threads also gets these:

| Incident | Required outcome |
|---|---|
| A frequent schedule fails, or hangs | Another job runs, and the schedule continues afterwards |
| A release that renamed a schedule is rolled back | Only the old name runs |
| An old worker restarts in a rollout | The old schedule runs until that worker stops |
| The clock was eight hours ahead | `doctor` warns, and its hint restarts the schedule |
| 20,000 jobs flood a group, or a queue | At most 100 start while an operator cancels them |
| The password changes; later all sessions end | No attempt fails, and the listener reconnects |

The password changes on a server that requires TLS and SCRAM, once with a password file and once
with the pool of the guide to connections.

The FastAPI guide's worker runs in its lifespan, with the printed `app.py` and uvicorn command. It
gets the incidents of the first table and of schedules, and those below. A kill follows 30 s after
SIGTERM.

| Incident | Required outcome |
|---|---|
| A response streams during a shutdown | The running job uses no attempt |
| The server starts during a database outage | Only `/healthz` fails, and the job runs afterwards |
| A job blocks the loop, or 33 ignore their timeout | `/livez` fails; they succeed after a restart |
| The password in `PGQ_DSN` changes | `/healthz` fails; the job succeeds after a restart |

The remaining incidents concern child processes, so their worker has `--processes=1`, with and
without Django. It adds `--health-port` to probe `/readyz`. Its password also changes, with a
`--listener-dsn` and a new child for each job.

| Incident | Required outcome |
|---|---|
| Three attempts time out while they wait for a lock | None of their updates commits |
| A job keeps timing out | `doctor` warns during and between attempts |
| An operator then follows the guide to incidents | Another job runs, and the first succeeds later |
| A task times out, or has a segmentation fault | The log names the function that was running |
| A new child hangs in its import | The worker warns, and `/readyz` fails until that child starts |
| A shutdown stops a task after its ack | The log names the job, and announces no second run |
| Against the guide, a running worker's files change | The worker names the cause; no job is lost |
| A symlink to the working directory changes | A new child runs the old release |

To save time, the experiment skips most retry delays, and shortens timeouts and the leases of killed
workers. Schedules tick every second, and hours pass by a change of the queue's clock.
"""

import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from lab.environment import describe, open_server, server_programs
from lab.records import Figures, Outcome
from lab.week.children import CHILDREN
from lab.week.embedded import EMBEDDED
from lab.week.floods import FLOODS
from lab.week.incidents import INCIDENTS, THREADS
from lab.week.passwords import PASSWORDS
from lab.week.releases import RELEASES
from lab.week.schedules import SCHEDULES
from lab.week.setups import SETUPS
from lab.week.stage import Stage
from support.postgres.servers import install
from support.postgres.tls_server import tls_server

SUMMARY = """
The run staged {incidents} incidents in {set-ups} set-ups: outages, jobs that hang or crash,
deployments, rollbacks, floods and changed passwords. Each must end as the manual says. Retry delays
and timeouts are shortened.
"""
STAGED = INCIDENTS | THREADS | CHILDREN | SCHEDULES | RELEASES | FLOODS | PASSWORDS | EMBEDDED
WITH_TLS = (*PASSWORDS, "changed password")
STAGES_AT_A_TIME = 4


def add_options(add):
    add("--setups", nargs="+", choices=SETUPS, metavar="NAME", help="such as threads")
    add("--incidents", nargs="+", choices=STAGED, metavar="NAME", help="such as history")


def derived_figures(figures: Figures) -> Figures:
    staged = sum(int(str(passed).split(" of ")[1]) for passed in figures.values())
    return {"incidents": staged, "set-ups": len(figures)}


def run(options):
    chosen = options.incidents or STAGED
    plan = {
        name: [one for one in SETUPS[name].incidents if one in chosen]
        for name in options.setups or SETUPS
    }
    trials = [(name, one) for name, incidents in plan.items() for one in incidents]
    if not trials:
        raise SystemExit("none of these set-ups has any of these incidents")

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
        setup, incident = trial
        with database_for(incident) as place, Stage(SETUPS[setup], *place) as stage:
            try:
                assert STAGED[incident](stage), stage.output()
            except AssertionError as error:
                print(f"{setup}, {incident}: {error}", file=sys.__stdout__)
                return False
        return True

    with open_server(options.pg) as server, server.database(prefix="lab") as template:
        install(server.dsn(template, server.owner))
        with ThreadPoolExecutor(STAGES_AT_A_TIME) as pool:
            results = dict(zip(trials, pool.map(survives, trials), strict=True))
        figures = {
            name: f"{sum(results[name, one] for one in incidents)} of {len(incidents)}"
            for name, incidents in plan.items()
            if incidents
        }
        failed = [": ".join(trial) for trial in trials if not results[trial]]
        return Outcome(describe(server), figures, {"incidents failed": len(failed)}, failed)
