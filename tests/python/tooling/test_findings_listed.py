"""Every finding of doctor has a remedy in the manual and a test that provokes it."""

import re

from support.postgres.servers import ROOT

PROVOKED_BY = {
    "sql/doctor/doctor.sql": (
        *("backlog", "paused with jobs waiting", "nobody sweeps", "open producer"),
        "autovacuum is off",
    ),
    "sql/groups/held_groups.sql": ("paused group", "group backlog"),
    "sql/inspect/monitor.sql": ("no live worker", "stalled worker", "backlog above threshold"),
    "sql/schedule/schedule.sql": ("schedule fails", "nobody makes the jobs of schedules"),
    "sql/inspect/substates.sql": ("jobs keep failing",),
    "sql/install/storage.sql": ("mixed storage", "few job ids left"),
    "python/cli/test_cli_doctor.py": (
        *("function changed", "does not fit", "clocks differ", "no notifications"),
    ),
    "python/faults/test_doctor_replication.py": (
        *("prepared transaction", "standby holds back vacuum"),
        "replication slot holds back vacuum",
    ),
    "python/faults/test_unlogged.py": ("unlogged storage",),
    "python/install/test_index_repair.py": (
        *("index missing", "index invalid", "index bloated", "dead rows pile up"),
    ),
    "python/install/test_restore.py": (
        *("functions open to PUBLIC", "privileges missing", "installation record missing"),
    ),
    "python/router/test_move_recovery.py": ("unfinished move",),
    "python/router/test_router_shards.py": (
        *("unreachable shard", "shard release", "misplaced queue", "duplicate schedule"),
        "check skipped",
    ),
    "python/router/test_router_topics.py": ("outdated subscriptions",),
    "python/schema/test_doctor.py": ("long transaction", "cannot see transactions"),
    "python/schema/test_doctor_jobs.py": ("blocked group", "outbox fails", "unknown task"),
    "python/schema/test_readers.py": ("reads without capability",),
    "python/schema/test_stalls.py": (
        *("backlog behind group", "long-running job", "schedule skips ticks"),
    ),
    "python/schema/test_failed_pipelines.py": ("child behind its parent",),
    "python/schema/test_unswept_history.py": ("unswept history",),
    "python/schema/test_retry_for.py": ("short retry window",),
    "python/schema/test_max_crashes.py": ("job keeps crashing",),
    "python/schema/test_visible_options.py": ("lost follow-up jobs", "missing follow-up queue"),
    "python/schema/test_excess_privileges.py": ("excess privileges",),
    "python/worker/test_declarations.py": (
        *("undeclared schedule", "overwritten schedule", "refused schedules"),
    ),
}

# A finding follows its severity. Either can be a CASE expression.
SEVERITY = r"""['"](?:error|warning|info)['"](?: end)?,\s+"""
NAME = r"""['"]([^'"]+)['"]"""
AFTER_SEVERITY = re.compile(rf"{SEVERITY}(?:{NAME}|case when [^']+ then {NAME} else {NAME} end)")


def reported():
    """Return the names of the findings in the sources."""
    functions, package = ROOT / "sql/functions", ROOT / "python/pgq_sql"
    paths = [
        *functions.glob("*/*_findings.sql"),
        functions / "doctor/doctor.sql",
        package / "router/sql/bodies/doctor.sql",
        package / "cli/_commands/doctor.py",
    ]
    names = set()
    for path in paths:
        text = path.read_text()
        found = {name for match in AFTER_SEVERITY.findall(text) for name in match if name}
        if "select 'error', f.finding" in text:  # one severity for all rows of a subquery
            found |= set(re.findall(rf"select {NAME}, format\(", text))
        assert found, path
        names |= found
    return names


def test_the_manual_has_a_remedy_for_every_finding():
    manual = (ROOT / "docs/reference/findings.md").read_text()
    row = r"^\| `([^`]+)` \| (?:error|warning|info)[^|]* \| [^|]+ \| [^|]+ \|$"
    assert sorted(re.findall(row, manual, re.MULTILINE)) == sorted(reported())


def test_every_finding_has_a_test():
    assert {name for names in PROVOKED_BY.values() for name in names} == reported()
    for path, names in PROVOKED_BY.items():
        text = (ROOT / "tests" / path).read_text()
        assert [name for name in names if name not in text] == [], path
