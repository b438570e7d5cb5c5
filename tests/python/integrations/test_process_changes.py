"""Lists what installing, importing and using the package changes in an application's process."""

import json
import os
import subprocess
import sys

from support.postgres.servers import ROOT

SESSION_EVENTS = "before_commit after_commit after_rollback after_transaction_end"
ALLOWED = {
    "Alembic, without an import": {
        "listener after_parent_attach on Table",
        "listener do_execute on PGDialect",
        "listener do_execute_no_params on PGDialect",
    },
    "import": {
        "fork handler of pgq_sql._db._fork",
        "logger pgq_sql.client: filters",
    },
    "enqueue": set(),
    "enqueue in a session": {f"listener {name} on one Session" for name in SESSION_EVENTS.split()},
    "a worker that has ended": {
        "fork handler of pgq_sql.worker._host._exit",
        "fork handler of pgq_sql.worker._host._signals",
        *(f"logger pgq_sql.{name}: filters" for name in ("metrics", "testing", "web", "worker")),
    },
}


def test_the_package_changes_only_what_is_listed(client, database):
    program = [sys.executable, "-P", ROOT / "tests/support/apps/process_changes.py"]
    output = subprocess.check_output(program, env=os.environ | {"PGQ_DSN": database})

    changes = {stage: set(found) for stage, found in json.loads(output).items()}
    assert changes == ALLOWED, "avoid a new change of the process; remove one that is gone"
