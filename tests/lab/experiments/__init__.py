"""The experiments, in the order of docs/reliability.md.

Each module's docstring is its method. It defines `run(options)`, which returns an `Outcome`, and
`SUMMARY`, which follows the docstring's first line on the page. The page replaces each `{label}` in
it with that figure of the record. A module may also define:

ALONE             true if it measures times, so that its record states the load of other processes
CLAIM_PATHS       the paths of harness/claim_paths.py on which its `Outcome` must have leases
DELAYS            true if it takes --commit-ms and --round-trip-ms, which its record then states
MAY_BE_ZERO       the beginnings of the labels of counts on which no check depends
MINUTES           the default of --minutes, if its duration is adjustable
PROMISES          the numbers of the promises in docs/explanation/promises.md that it tests
RECORDED_OPTIONS  its own options that the method describes, so that a run with them is recorded
add_options(add)  adds command-line options; `add` is argparse's `add_argument`
derived_figures   returns further figures for SUMMARY, given those of a record
exceeded_limits   describes the figures of a record that exceed the current limits
is_partial        returns whether the options select too few runs to reach CLAIM_PATHS
missing_programs  returns the programs that it lacks; a run of all experiments then skips it
"""

from importlib import import_module

NAMES = (
    "workers",
    "crashes",
    "failover",
    "cluster",
    "network",
    "pooler",
    "histories",
    "tenants",
    "limits",
    "signals",
    "parity",
    "sequences",
    "models",
    "mutants",
    "mixed",
    "soak",
    "pickup",
    "versions",
    "privileges",
    "alerts",
    "healthy",
    "incidents",
    "backlog",
    "upgrade",
    "cron",
    "schedules",
    "servers",
    "windows",
)
EXPERIMENTS = {name: import_module(f"{__name__}.{name}") for name in NAMES}
