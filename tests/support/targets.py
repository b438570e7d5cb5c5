"""Assigns each test to the targets of the Makefile. Paths are relative to tests/python.

`make test` runs the core tests: those marked `core`, and those that `killers.json` records as
detecting a mutant. `make test-full` runs all others, except those marked `lab`. CI repeats some
tests of both targets on a second version of PostgreSQL (`make test-versioned`) or of Python
(`make test-python`).
"""

import json
import re
from collections import Counter
from functools import cache
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1] / "python"

NAMES = ("core", "full", "versioned", "python")

KILLERS = TESTS.parent / "lab" / "killers.json"
"""The test that last detected each mutant. `make lab ARGS=mutants` writes this file.

Mutants that a catalog check detects need no entry.
"""

VERSIONED = (
    "client/test_client_errors.py",
    "faults/test_crashes.py",
    "faults/test_failover.py",
    "install/test_install.py",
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
    "schema/test_maintenance_cost.py",
    "schema/test_pgtap.py",
    "schema/test_plans.py",
    "schema/test_round_robin_cost.py",
    "worker/test_listener.py",
    "worker/test_worker_transaction.py",
)
"""Every file that reads the server's version is versioned too, so it cannot be forgotten here.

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

CHILD_TARGETS = {"processes": "full", "loop in processes": "python"}
"""The only target of a case whose mode starts a child process, which takes a second."""

_READS_THE_VERSION = re.compile(r"\bserver[._]version")


def slow_cases(items):
    """Yield the tests that belong to the lab although they have no marker `slow`."""
    seen = Counter()
    for item in items:
        if item.get_closest_marker("lab"):
            continue
        no_target = _runner(item) == "loop in processes" and not may_include("python", item.path)
        if no_target:
            yield item
        elif sample := item.get_closest_marker("sample"):
            test = item.nodeid.partition("[")[0]
            if seen[test] % sample.args[0]:
                yield item
            seen[test] += 1


def includes(target, item):
    """Return whether a collected test belongs to the target."""
    marker = item.get_closest_marker
    if only := CHILD_TARGETS.get(_runner(item)):
        return target == only
    if target in ("versioned", "python"):
        return may_include(target, item.path) and not marker("one_version")
    is_core = bool(marker("core")) or item.nodeid.removeprefix("tests/python/") in detectors()
    return is_core == (target == "core")


@cache
def detectors():
    """Return the ids of the tests that detect the recorded mutants."""
    return {
        f"schema/test_pgtap.py::test_pgtap[{name.removeprefix('tests/sql/').removesuffix('.sql')}]"
        if name.endswith(".sql")
        else name
        for name in json.loads(KILLERS.read_text("utf-8")).values()
    }


@cache
def may_include(target, file):
    """Return whether a file can have tests of the target. The others need not be imported."""
    if target == "python":
        return _is_listed(file, PYTHON)
    source = file.read_text("utf-8")
    if target == "versioned":
        return _is_listed(file, VERSIONED) or bool(_READS_THE_VERSION.search(source))
    files = {test.partition("::")[0] for test in detectors()}
    return target == "full" or _is_listed(file, files) or "mark.core" in source


def _runner(item):
    """Return the runner of a test's parameter `mode`, if it has one."""
    mode = item.callspec.params.get("mode") if hasattr(item, "callspec") else None
    return getattr(mode, "runner", None)


def _is_listed(file, paths):
    # This runs for every collected test. Comparing Path objects would dominate the collection.
    return f"{file.parent.name}/{file.name}" in paths
