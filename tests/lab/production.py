"""Adds the production guide's workers, from harness/load/production.py, to an experiment.

The three *production workers* have their own database on the experiment's server. Two run the
guide's command, with threads and with coroutines, and the third adds four child processes. Their
jobs have 2-second leases and quick retries, and 2% exceed their timeout once.

In a *long outage*, each worker holds two more jobs. The lease of one expires, which must stop a
child and a coroutine. The other has a 60-second lease, and must run only once if the outage ends
within 30 seconds. An experiment fails if none of its outages does.
"""

from collections import Counter
from contextlib import contextmanager
from dataclasses import replace

from harness.load.production import ProductionWorkers
from lab.environment import installed_database


@contextmanager
def production_workers(server, seed):
    """Runs the workers in a new database on the experiment's server."""
    with installed_database(server) as dsn, ProductionWorkers(dsn, seed) as production:
        yield production


def with_production(outcome, *reports):
    """Returns the outcome with the sums of the reports' figures and violations."""
    return replace(
        outcome,
        figures=outcome.figures | _labelled_sums(report.figures for report in reports),
        violations=outcome.violations | _labelled_sums(report.violations for report in reports),
        details=outcome.details + [line for report in reports for line in report.details],
    )


def _labelled_sums(tables):
    sums = Counter()
    for table in tables:
        sums.update(table)
    return {f"production workers: {label}": count for label, count in sums.items()}
