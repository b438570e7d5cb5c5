"""Injected changes still fit the schema, including those that only the lab uses."""

import re

import pytest

from harness.load import order_faults, stress_faults
from support.postgres.servers import ROOT
from support.postgres.sql import scalar
from support.schema.injection import inject, insert_at, redefine, wrap

LOAD_CHANGES = {
    "stress pauses": stress_faults.PAUSES,
    "order pauses": order_faults.PAUSES,
    **stress_faults.FAULTS,
    **{name: changes for name, (_, changes) in order_faults.FAULTS.items()},
}

# PL/pgSQL resolves names on first execution, so installing a change does not prove that it runs.
WORKLOAD = """
select enqueue('q'), enqueue('q', parent_id => 1), enqueue('q', depends_on => '{1}');
select retry(job_id, token) from claim('q', 'w');
select alter_queue('q', max_running => 9);
select enqueue('q', group_key => 'g') from generate_series(1, 3);
select claim('q', 'w', 9);
set local test.ahead = '1 hour';
select sweep();
select ack(job_id, token) from claim('q', 'w', 9);
select ack(job_id, token) from claim('q', 'w', 9);
"""


def find_all(pattern, files):
    return [name for path in ROOT.glob(files) for name in re.findall(pattern, path.read_text())]


def test_each_point_is_defined_once_and_used():
    defined = find_all(r"-- test point: (.*)", "sql/functions/*/*.sql")
    used = find_all(r'\b(?:insert|replace)_at\(\s*"(.*?)"', "tests/**/*.py")
    assert sorted(defined) == sorted(set(used)), (
        "give each point that a test uses one `-- test point:` comment, and delete the others"
    )


def test_each_replaced_function_exists():
    replaced = find_all(r'(?<![\w.])(?:redefine|wrap)\(\s*"(\w+)"', "tests/**/*.py")
    assert set(replaced) <= {path.stem for path in ROOT.glob("sql/functions/*/*.sql")}, (
        "rename the function in the tests' calls of redefine and wrap"
    )


@pytest.mark.parametrize("name", LOAD_CHANGES)
def test_load_changes_install_and_run(stage, name):
    with stage.conn.transaction(force_rollback=True):
        inject(stage.conn, *LOAD_CHANGES[name])
        stage.conn.execute(WORKLOAD)


@pytest.mark.parametrize("change", [insert_at, redefine])
def test_unknown_target_is_rejected(stage, change):
    with pytest.raises(LookupError, match="named 'unknown', found 0"):
        inject(stage.conn, change("unknown", "null;"))


def test_changes_to_one_function_combine(conn):
    inject(
        conn,
        redefine("_wal_timeline", "return 3;"),
        wrap("_wal_timeline", after="result := result * 2;"),
        redefine("_wal_timeline", "return ORIGINAL + 1;"),
    )
    assert scalar(conn, "select pgq_sql._wal_timeline()") == 7
