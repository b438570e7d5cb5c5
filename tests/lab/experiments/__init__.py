"""The experiments, in the order of docs/reliability.md.

Each module defines `run(options)`, which returns an `Outcome`. Its docstring, in Markdown, is the
summary and the method on the page. It may also define:

CLAIM_PATHS       the paths of harness/claim_paths.py on which its `Outcome` must have leases
COUNTERS          the beginnings of the labels of figures that the record has and the page omits
DELAYS            true if it takes --commit-ms and --round-trip-ms, which its record then states
MINUTES           the default of --minutes, if its duration is adjustable
PROMISES          the numbers of the promises in docs/explanation/promises.md that it tests
RECORDED_OPTIONS  its own options that the method describes, so that a run with them is recorded
TRIALS            the label of the figure that counts the opportunities for a violation
add_options(add)  adds command-line options; `add` is argparse's `add_argument`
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
    "cron",
    "schedules",
    "servers",
    "windows",
)
EXPERIMENTS = {name: import_module(f"{__name__}.{name}") for name in NAMES}
