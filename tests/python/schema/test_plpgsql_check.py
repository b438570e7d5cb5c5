"""Runs plpgsql_check, with all warnings enabled, on every function."""

import pytest

from support.schema.schema_lint import SCHEMA

# False positives.
ACCEPTED = {
    # GRANT, REVOKE and DDL take no parameters; the names in the statement are quoted.
    ("_apply_grants", "text type variable is not sanitized"),
    ("_revoke_reads", "text type variable is not sanitized"),
    ("_index_history", "text type variable is not sanitized"),
    ("_index_unused_history", "text type variable is not sanitized"),
    # The checker cannot read dynamic SQL. One deletes, the other needs a new snapshot.
    ("_delete_expired_history", "routine is marked as VOLATILE, should be STABLE"),
    ("_expiry_days", "routine is marked as VOLATILE, should be STABLE"),
    # They use a table's OID, which changes on restore.
    ("_idle_lock_key", "routine is marked as STABLE, should be IMMUTABLE"),
    ("_lane_lock_key", "routine is marked as STABLE, should be IMMUTABLE"),
    # They lock rows, which a stable function may not.
    ("_try_lock_ready", "routine is marked as VOLATILE, should be STABLE"),
    ("_lock_dead_jobs", "routine is marked as VOLATILE, should be STABLE"),
    ("_lock_dead_members", "routine is marked as VOLATILE, should be STABLE"),
    ("_lock_oldest_dead_jobs", "routine is marked as VOLATILE, should be STABLE"),
    ("_lock_dead_trees", "routine is marked as VOLATILE, should be STABLE"),
    ("_lock_recoverable_jobs", "routine is marked as VOLATILE, should be STABLE"),
    # The checker does not follow the fields of such a variable.
    ("_resolve_key", 'composite OUT variable "replaced" is not single argument'),
    ("_checked_definition", 'composite OUT variable "given" is not single argument'),
    ("_checked_schedule", 'composite OUT variable "given" is not single argument'),
    # Released functions keep their arguments.
    ("declare_schedules", 'unused parameter "force"'),
    ("report_schedules", 'unused parameter "prune"'),
    # Their loops exit only through RETURN.
    ("_require_live_jobs", "control reached end of function without RETURN"),
    # These are retired, and no call reaches them after the upgrade that drops their table.
    ("_drop_legacy_tables", 'relation "done_job_legacy" does not exist'),
    ("_move_legacy_history", 'relation "done_job_legacy" does not exist'),
}


@pytest.fixture
def checker(admin):
    """The administrator's connection to a database with plpgsql_check; skips without it."""
    known = admin.execute("select 1 from pg_available_extensions where name = 'plpgsql_check'")
    if not known.fetchone():
        pytest.skip("the server has no plpgsql_check extension")
    admin.execute("create schema checker; create extension plpgsql_check schema checker")
    return admin


def findings(conn, name_pattern=""):
    """Return one line per finding in the functions whose name matches."""
    rows = conn.execute(
        """
        select proname, c.lineno, c.level, c.message, c.detail, c.query
        from pg_proc
        join pg_language l on l.oid = prolang and lanname = 'plpgsql',
        lateral checker.plpgsql_check_function_tb(pg_proc.oid, all_warnings => true) c
        where pronamespace = %s::regnamespace and prorettype <> 'trigger'::regtype and proname ~ %s
        order by proname, c.lineno
        """,
        [SCHEMA, name_pattern],
    ).fetchall()
    return [
        f"{name}:{line}: {level}: {message}" + "".join(f" | {part}" for part in rest if part)
        for name, line, level, message, *rest in rows
        if (name, message) not in ACCEPTED
    ]


def test_no_findings(checker):
    found = findings(checker)
    assert not found, "\n".join(found)


def test_detects_injected_faults(checker):
    checker.execute(
        "create function pgq_sql._bad_variable() returns bigint language plpgsql"
        " set search_path = pgq_sql, pg_temp as $$ declare unused text; begin return 1; end $$;"
        "create function pgq_sql._bad_column() returns bigint language plpgsql"
        " set search_path = pgq_sql, pg_temp"
        " as $$ begin return (select no_such_column from job); end $$"
    )
    found = findings(checker, "^_bad_")
    assert any("unused" in line for line in found), found
    assert any("no_such_column" in line for line in found), found
