"""Upgrades the schema during an incident with a large backlog, with workers of both releases.

The incidents are `groups` and `expiry` of the experiment `backlog`, with its workload and settings.
They begin on the previous release's schema, with one worker of that package. After two seconds, an
application's Alembic revision or the file of `sql/plain` upgrades the schema, and a worker of the
current package starts. The incident must then end: the job behind the groups has run, or all
expired jobs have died and all fresh ones have run.

Each job must be stored exactly once, and none may run twice. Each expired job must get one
follow-up job. Both workers must run jobs of the healthy queue after the upgrade, with a median
delay under 0.25 s. The longest delay may be that of one claim that began before the upgrade.
"""

from functools import partial

from harness.backlog.stage import HEALTHY_JOBS, LONGEST_DELAY, MEDIAN_DELAY
from harness.backlog.upgrades import EARLIER_DELAY, MIGRATION_SECONDS, UPGRADES
from lab.experiments.backlog import run_incidents, values_of
from lab.records import Figures
from support.install.install_methods import pgq
from support.install.upgrade import PREVIOUS

SUMMARY = """
The run upgraded {upgrades} times beside {jobs} jobs, by Alembic and by the plain file, in at most
{migration} s. Before the upgrade, the jobs of a healthy queue waited for up to {earlier delay} s.
Afterwards their median delay was at most {median delay} s, and the longest {longest delay} s.
"""
ALONE = True


def add_options(add):
    add("--only", nargs="+", choices=UPGRADES, help="run only these upgrades")
    add("--scale", type=float, default=1, help="multiplies the sizes")


def run(options):
    return run_incidents(UPGRADES, options, lambda dsn: pgq(dsn, "migrate", "--to", PREVIOUS))


def derived_figures(figures: Figures) -> Figures:
    of_all_upgrades = partial(values_of, figures)
    return {
        "upgrades": len(of_all_upgrades(HEALTHY_JOBS)),
        "jobs": min(of_all_upgrades("jobs")),
        "migration": max(of_all_upgrades(MIGRATION_SECONDS)),
        "earlier delay": max(of_all_upgrades(EARLIER_DELAY)),
        "median delay": max(of_all_upgrades(MEDIAN_DELAY)),
        "longest delay": max(of_all_upgrades(LONGEST_DELAY)),
    }
