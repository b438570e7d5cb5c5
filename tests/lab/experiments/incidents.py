"""Stages ordinary incidents against the settings that the README and the guides print.

The experiment reads the settings of the queue, the task and the worker from each page, and runs its
own task with them in real workers. No operator intervenes.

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

To save time, the experiment skips the delays of retries, shortens timeouts and the leases of killed
workers, and starts one child process instead of four.
"""

import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from lab.environment import describe, open_server
from lab.records import Outcome
from lab.week.incidents import INCIDENTS
from lab.week.setups import read_setups
from lab.week.stage import Stage
from support.install.releases import tree
from support.postgres.servers import ROOT, install

STAGES_AT_A_TIME = 4


def add_options(add):
    add("--manual", help="read the pages of a release, such as 0.7")
    add("--pages", nargs="+", help="names of set-ups, such as README")


def run(options):
    setups = read_setups(tree(options.manual) if options.manual else ROOT)
    setups = {name: setups[name] for name in options.pages or setups}
    trials = [(name, one) for name, setup in setups.items() for one in setup.incidents]
    setting_up = threading.Lock()

    def survives(trial):
        page, incident = trial
        with server.database(template, prefix="lab") as name:
            with setting_up:  # the page's commands run in this process
                stage = Stage(setups[page], server.dsn(name, server.owner))
            with stage:
                try:
                    return INCIDENTS[incident](stage)
                except AssertionError as error:  # the page's set-up runs no job at all
                    print(f"{page}, {incident}: {error}", file=sys.__stdout__)
                    return False

    with open_server(options.pg) as server, server.database(prefix="lab") as template:
        install(server.dsn(template, server.owner))
        with ThreadPoolExecutor(STAGES_AT_A_TIME) as pool:
            results = dict(zip(trials, pool.map(survives, trials), strict=True))
        figures = {
            name: f"{sum(results[name, one] for one in setup.incidents)} of {len(setup.incidents)}"
            for name, setup in setups.items()
        }
        failed = [": ".join(trial) for trial in trials if not results[trial]]
        return Outcome(describe(server), figures, {"incidents failed": len(failed)}, failed)
