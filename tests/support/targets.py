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

QUICK = (
    "cli/test_cli_conventions.py",
    "cli/test_cli_enqueue.py",
    "cli/test_cli_manage.py",
    "cli/test_cli_parsing.py",
    "cli/test_cli_queues.py",
    "cli/test_cli_reference.py",
    "client/test_async_client.py",
    "client/test_client.py",
    "client/test_client_columns.py",
    "client/test_client_connections.py",
    "client/test_client_errors.py",
    "client/test_client_lifecycle.py",
    "client/test_client_parity.py",
    "client/test_enqueue_options.py",
    "client/test_filter_keys.py",
    "client/test_filters.py",
    "client/test_json.py",
    "client/test_lost_private_names.py",
    "client/test_option_declarations.py",
    "client/test_results.py",
    "client/test_transfer.py",
    "client/test_trees.py",
    "docs/test_manual.py",
    "handlers/test_cancel.py",
    "handlers/test_failures.py",
    "handlers/test_lost_leases.py",
    "handlers/test_outcomes.py",
    "handlers/test_progress.py",
    "handlers/test_settlements.py",
    "handlers/test_transactions.py",
    "handlers/test_values.py",
    "races/test_interleavings.py",
    "races/test_interleavings_dedup.py",
    "races/test_interleavings_groups.py",
    "races/test_interleavings_trees.py",
    "schema/test_catalog.py",
    "schema/test_enqueue_paths.py",
    "schema/test_lifecycle.py",
    "schema/test_pgtap.py",
    "tooling/test_executors.py",
    "tooling/test_findings_listed.py",
    "tooling/test_reference.py",
    "tooling/test_style.py",
    "tooling/test_table_map.py",
    "tooling/test_targets.py",
    "typed_tasks/test_task_arguments.py",
    "typed_tasks/test_task_definitions.py",
    "typed_tasks/test_task_costs.py",
    "typed_tasks/test_task_schedules.py",
    "typed_tasks/test_task_shortcuts.py",
    "typed_tasks/test_task_signatures.py",
    "typed_tasks/test_tasks.py",
    "worker/test_async_worker.py",
    "worker/test_claim.py",
    "worker/test_consumers.py",
    "worker/test_listener.py",
    "worker/test_named_limits.py",
    "worker/test_poll_policy.py",
    "worker/test_steps.py",
    "worker/test_worker.py",
    "worker/test_worker_contract.py",
    "worker/test_worker_stop.py",
    "worker/test_worker_transaction.py",
)
"""The main tests of each part, and those that report an incomplete change.

They may use only the packages of the extra `dev-test`. The tests of all other files are full. The
markers `quick` and `full` make exceptions for single tests.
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
        if item.get_closest_marker("slow"):
            continue
        no_target = _runner(item) == "loop in processes" and not may_include("python", item.path)
        if no_target or item.get_closest_marker("before_release"):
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
    if _is_listed(item.path, QUICK):
        quick = not marker("full")
    else:
        quick = bool(marker("quick")) and may_include("quick", item.path)
    return quick == (target == "quick")


@cache
def may_include(target, file):
    """Return whether a file can have tests of the target. The others need not be imported."""
    if target == "python":
        return _is_listed(file, PYTHON)
    source = file.read_text("utf-8")
    if target == "versioned":
        return _is_listed(file, VERSIONED) or bool(_READS_THE_VERSION.search(source))
    return target == "full" or _is_listed(file, QUICK) or "mark.quick" in source


def _runner(item):
    """Return the runner of a test's parameter `mode`, if it has one."""
    mode = item.callspec.params.get("mode") if hasattr(item, "callspec") else None
    return getattr(mode, "runner", None)


def _is_listed(file, paths):
    # This runs for every collected test. Comparing Path objects would dominate the collection.
    return f"{file.parent.name}/{file.name}" in paths
