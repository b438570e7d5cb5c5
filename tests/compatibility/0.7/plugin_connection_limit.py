"""The pytest plugin works for a role that has CREATEDB and room for the test's own connections."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

import psycopg
from psycopg.conninfo import make_conninfo

TEST = """
import psycopg
import pytest

@pytest.fixture(scope="session")
def pgq_migrate(pgq_migrate):
    def migrate(dsn):
        with psycopg.connect(dsn, autocommit=True) as conn:
            conn.execute("create table orders (id bigint)")
            pgq_migrate(dsn)
    return migrate

def test_queue(pgq_client):
    pgq_client.create_queue("q")
"""

dsn = os.environ["PGQ_TEST_DSN"]
with psycopg.connect(dsn, autocommit=True) as conn, tempfile.TemporaryDirectory() as folder:
    role = f"limited_{os.getpid()}"
    conn.execute(f"create role {role} login createdb connection limit 2 password 'test'")
    try:
        Path(folder, "test_queue.py").write_text(TEST)
        option = f"--pgq-dsn={make_conninfo(dsn, user=role, password='test')}"
        for processes in ("-n0", "-n1"):
            command = [sys.executable, "-m", "pytest", "-q", option, processes]
            subprocess.run(command, cwd=folder, check=True)
    finally:
        conn.execute(f"drop role {role}")
