"""Assigns each test to the targets of the Makefile. Paths are relative to tests/python.

`make test` runs the core tests: those marked `core`, and those that `killers.json` records as
detecting a mutant. `make test-full` runs all others, except those marked `lab`. CI repeats some
tests of both targets on a second version of PostgreSQL (`make test-versioned`) or of Python
(`make test-python`).
"""

import json
import re
from functools import cache
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1] / "python"

NAMES = ("core", "full", "versioned", "python")

KILLERS = TESTS.parent / "lab" / "killers.json"
"""The test that last detected each mutant. `make lab ARGS=mutants` writes this file.

Mutants that a catalog check detects need no entry.
"""

VERSIONED = (
    "cli/test_cli_queues.py::test_infinite_keep_done_requires_postgresql_17",
    "client/test_caller_transaction.py::test_every_method_returns_the_same_as_with_psycopg",
    "client/test_client_errors.py",
    "faults/test_crashes.py",
    "faults/test_failover.py",
    "install/test_dump.py",
    "install/test_install.py",
    "install/test_upgrade_data.py",
    "races/test_concurrency.py",
    "races/test_interleavings.py",
    "races/test_interleavings_groups.py",
    "races/test_interleavings_trees.py",
    "races/test_order_races.py",
    "races/test_timeline.py",
    "races/test_unlogged_races.py",
    "races/test_watermarks.py",
    "schema/test_bounded_calls.py",
    "schema/test_catalog.py",
    "schema/test_doctor.py",
    "schema/test_epoch.py",
    "schema/test_excess_privileges.py",
    "schema/test_group_cost.py",
    "schema/test_lifecycle.py",
    "schema/test_maintenance_cost.py",
    "schema/test_pgtap.py",
    "schema/test_plans.py",
    "schema/test_round_robin_cost.py",
    "schema/test_visible_options.py::test_an_unlimited_retention_is_shown_as_forever",
    "worker/test_listener.py",
    "worker/test_worker_transaction.py",
)
"""Tests of the SQL, plans, locks, recovery and privileges, and all that read the version.

The marker `one_version` leaves out a case whose SQL another case of the same test also runs.
"""

PYTHON = (
    "django_app/test_django_backend.py",
    "django_app/test_django_backport.py",
    "django_app/test_django_checks.py",
    "django_app/test_django_existing_project.py",
    "django_app/test_django_groups.py",
    "django_app/test_django_guide.py",
    "django_app/test_django_mail_outage.py",
    "handlers/test_exception_groups.py",
    "handlers/test_exits.py",
    "handlers/test_failures.py",
    "handlers/test_handler_timeouts.py",
    "handlers/test_locations.py",
    "handlers/test_logging_errors.py",
    "handlers/test_lost_leases.py",
    "handlers/test_step_exceptions.py",
    "handlers/test_transactions.py",
    "typed_tasks/test_task_arguments.py",
    "typed_tasks/test_task_definitions.py",
    "typed_tasks/test_task_threads.py",
    "typed_tasks/test_tasks.py",
    "worker/test_after_drain.py",
    "worker/test_async_worker.py",
    "worker/test_processes.py",
    "worker/test_tracebacks.py",
)
"""Tests of annotations, asyncio, child processes, context variables, tracebacks and Django 6.

They may import only the packages of the extra `dev-python`. The marker `one_version` leaves out a
test that depends on the version of neither Python nor Django.
"""

REPEATED = {"versioned": VERSIONED, "python": PYTHON}

CHILD_TARGETS = {"processes": "full", "loop in processes": "python"}
"""The only target of a case whose mode starts a child process, which takes a second."""


def only_in_lab(item):
    """Return whether a case needs the marker `lab`, because its only target omits its file."""
    return _child_target(item) == "python" and not may_include("python", item.path)


def includes(target, item):
    """Return whether a collected test belongs to the target."""
    name = item.nodeid.removeprefix("tests/python/")
    if _child_target(item) not in (None, target):
        return False
    if target in REPEATED:
        return name.startswith(REPEATED[target]) and not item.get_closest_marker("one_version")
    # `make test` does not import a file whose text lacks the marker.
    is_marked = bool(item.get_closest_marker("core")) and may_include("core", item.path)
    is_core = is_marked or name in detectors()
    return is_core == (target == "core")


@cache
def may_include(target, file):
    """Return whether a file can have tests of the target. The others need not be imported."""
    if target == "full":
        return True
    path = f"{file.parent.name}/{file.name}"
    is_named = any(name.startswith(path) for name in REPEATED.get(target) or detectors())
    return is_named or (target == "core" and "mark.core" in file.read_text("utf-8"))


@cache
def detectors():
    """Return the names of the tests that detect the recorded mutants."""
    recorded = json.loads(KILLERS.read_text("utf-8")).values()
    return {
        re.sub(r"^tests/sql/(.*)\.sql$", r"schema/test_pgtap.py::test_pgtap[\1]", name)
        for name in recorded
    }


def _child_target(item):
    mode = item.callspec.params.get("mode") if hasattr(item, "callspec") else None
    return CHILD_TARGETS.get(getattr(mode, "runner", None))
