"""A timeout in PGOPTIONS ends an export and a migration that wait for a lock."""

import os
import subprocess

import psycopg

limited = os.environ | {"PGOPTIONS": "-c statement_timeout=500ms"}
with psycopg.connect(os.environ["PGQ_DSN"]) as conn:
    conn.execute("lock table pgq_sql.jobs, pgq_sql.queues")
    for command in ["export"], ["migrate", "--downgrade", "--to", "base"]:
        done = subprocess.run(["pgq", *command], env=limited, capture_output=True, text=True)
        assert done.returncode == 1, done
        assert "statement timeout" in done.stderr, done
