"""Assigns each test to the targets of the Makefile. Paths are relative to tests/python.

Every test is either quick (`make test`) or full (`make test-full`). A test of either kind can also
be versioned (`make test-versioned`), which means that CI repeats it on a second server version.
Likewise, CI repeats the tests of `make test-python` on a second Python version.
"""

import re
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
    "cli/test_demo.py",
    "client/test_client_versions.py",
    "client/test_driver_values.py",
    "client/test_encodings.py",
    "client/test_session_settings.py",
    "handlers/test_after_the_ack.py",
    "handlers/test_locked_jobs.py",
    "schema/test_arguments.py",
    "schema/test_cron.py",
    "schema/test_dedup_windows.py",
    "schema/test_epoch.py",
    "schema/test_explain.py",
    "schema/test_growth.py",
    "schema/test_inspection_cost.py",
    "schema/test_lifecycle_matrix.py",
    "tooling/test_build.py",
    "tooling/test_launcher.py",
    "worker/test_leaks.py",
    "worker/test_network_lost_responses.py",
    "worker/test_network_unresponsive.py",
    "worker/test_real_handlers.py",
    "worker/test_unusual_exceptions.py",
    "worker/test_worker_neighbours.py",
)
"""Tests outside these paths are quick. The markers `quick` and `full` make exceptions."""

VERSIONED = (
    "races",
    "schema",
    "client/test_client_errors.py",
    "faults/test_crashes.py",
    "faults/test_failover.py",
    "faults/test_unlogged.py",
    "handlers/test_transactions.py",
    "install/test_install.py",
    "install/test_replication.py",
    "install/test_storage.py",
    "install/test_upgrade_live.py",
    "router/test_router_parity.py",
    "worker/test_listener.py",
    "worker/test_worker_transaction.py",
)
"""Every file that reads the server's version is versioned too, so it cannot be forgotten here.

The marker `one_version` leaves out a case whose SQL another case of the same test also runs.
"""

PYTHON = (
    "django_app",
    "handlers",
    "integrations/test_logging_setups.py",
    "integrations/test_task_arguments.py",
    "integrations/test_task_definitions.py",
    "integrations/test_tasks.py",
    "worker/test_async_worker.py",
    "worker/test_processes.py",
    "worker/test_tracebacks.py",
)
"""Tests of annotations, asyncio, child processes, context variables, tracebacks and Django 6.

They may import only the packages of the extra `dev-python`.
"""

_READS_THE_VERSION = re.compile(r"\bserver[._]version")


def includes(target, item):
    """Return whether a collected test belongs to the target."""
    marker = item.get_closest_marker
    if target == "python":
        return may_include(target, item.path)
    if target == "versioned":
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


def _is_below(file, paths):
    return any(file.is_relative_to(TESTS / path) for path in paths)
