"""Assigns each test to the targets of the Makefile. Paths are relative to tests/python.

Every test is either quick (`make test`) or full (`make test-full`). A test of either kind can also
be versioned (`make test-versioned`), which means that CI repeats it on a second server version.
Likewise, CI repeats the tests of `make test-python` on a second Python version.
"""

import re
from collections import Counter
from functools import cache
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1] / "python"

NAMES = ("quick", "full", "versioned", "python")

FULL = (
    "compatibility",
    "django_app",
    "docs",
    "faults",
    "install",
    "integrations",
    "router",
    "web",
    # These files start servers or interpreters, wait on timers, or run thousands of statements.
    "cli/test_cli_child_metrics.py",
    "cli/test_demo.py",
    "client/test_client_versions.py",
    "client/test_driver_values.py",
    "client/test_encodings.py",
    "client/test_pool_options.py",
    "client/test_session_settings.py",
    "handlers/test_after_the_ack.py",
    "handlers/test_locked_jobs.py",
    "schema/test_arguments.py",
    "schema/test_cron.py",
    "schema/test_dedup_windows.py",
    "schema/test_epoch.py",
    "schema/test_excess_privileges.py",
    "schema/test_explain.py",
    "schema/test_group_limits.py",
    "schema/test_growth.py",
    "schema/test_inspection_cost.py",
    "schema/test_lifecycle_matrix.py",
    "schema/test_maintenance_budget.py",
    "schema/test_subtransactions.py",
    "tooling/test_build.py",
    "tooling/test_interface.py",
    "tooling/test_launcher.py",
    "worker/test_declarations.py",
    "worker/test_leaks.py",
    "worker/test_network_lost_responses.py",
    "worker/test_network_unresponsive.py",
    "worker/test_real_handlers.py",
    "worker/test_unusual_exceptions.py",
    "worker/test_worker_neighbours.py",
)
"""Tests outside these paths are quick. The markers `quick` and `full` make exceptions."""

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
    "handlers/test_logging_errors.py",
    "handlers/test_lost_leases.py",
    "handlers/test_step_exceptions.py",
    "handlers/test_transactions.py",
    "integrations/test_task_arguments.py",
    "integrations/test_task_definitions.py",
    "integrations/test_task_threads.py",
    "integrations/test_tasks.py",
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
        if item.get_closest_marker("slow"):
            continue
        if _runner(item) == "loop in processes" and not may_include("python", item.path):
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
    if _is_below(item.path, FULL):
        quick = bool(marker("quick")) and may_include("quick", item.path)
    else:
        quick = not marker("full")
    return quick == (target == "quick")


@cache
def may_include(target, file):
    """Return whether a file can have tests of the target. The others need not be imported."""
    if target == "python":
        return _is_below(file, PYTHON)
    source = file.read_text("utf-8")
    if target == "versioned":
        return _is_below(file, VERSIONED) or bool(_READS_THE_VERSION.search(source))
    return target == "full" or not _is_below(file, FULL) or "mark.quick" in source


def _runner(item):
    """Return the runner of a test's parameter `mode`, if it has one."""
    mode = item.callspec.params.get("mode") if hasattr(item, "callspec") else None
    return getattr(mode, "runner", None)


def _is_below(file, paths):
    return any(file.is_relative_to(TESTS / path) for path in paths)
