"""Enqueues and workers with threads go on if a library removes one of its private names."""

import os
import subprocess
import sys
from datetime import timedelta
from pathlib import Path

from pydantic import BaseModel

from pgq_sql._values._comparison import difference

RENAMER = Path(__file__).parents[2] / "support/apps/renamed_names.py"

START = """
import os, sys
from pgq_sql import Client

def work(client):
    from pgq_sql import Worker

    done = []
    for _ in range(10):
        client.enqueue("q")
    Worker(client, {"q": done.append}, concurrency=1).run(until_idle=True)
    assert len(done) == 10
"""


def run(database, program, *names):
    done = subprocess.run(
        [sys.executable, "-P", RENAMER, START + program, *names],
        env=os.environ | {"PGQ_DSN": database},
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    assert "Traceback" not in done.stderr
    return done


def test_prepared_statements_of_psycopg(database, client):
    program = """
from psycopg_pool import ConnectionPool
from pgq_sql.client._sync.connector import Connector

def configure(conn):
    conn.execute("select 1", prepare=True)
    conn.commit()

dsn = os.environ["PGQ_DSN"]
with Client() as client, Connector(dsn).open() as conn:
    work(client)
    assert conn.prepare_threshold is not None
with ConnectionPool(dsn, configure=configure) as pool, Connector(pool=pool).open() as conn:
    work(Client(pool))
    conn.execute("select 2", prepare=True)
"""
    run(database, program, "psycopg:_prepared")


def test_attributes_of_a_pool(database, client):
    program = """
from psycopg_pool import ConnectionPool
from pgq_sql._db._psycopg_private import idle_connections

with ConnectionPool(os.environ["PGQ_DSN"]) as pool, Client(pool) as client:
    work(client)
    assert not idle_connections(pool)
    if os.fork() == 0:
        client.enqueue("q")
        os._exit(0)
    assert os.wait()[1] == 0
"""
    names = ("_configure", "_check", "_reset", "_pool")
    done = run(database, program, *(f"psycopg:{name}" for name in names))
    for callback in ("configure", "check", "reset"):
        assert f"cannot read the pool's {callback} callback" in done.stderr


def test_the_standard_library_and_typer(database, client):
    client.alter_queue("q", keep_done=timedelta(0))
    program = """
import concurrent.futures.thread, threading, types
del threading._register_atexit
sys.modules["multiprocessing.spawn"] = sys.modules["multiprocessing.popen_fork"] = None
from pgq_sql.cli._app import run

with Client() as client:
    work(client)
sys.modules["app"] = app = types.ModuleType("app")
app.handlers = {"q": lambda job: None}
for words, status in (
    ("enqueue -q q", 0),
    ("worker app:handlers --until-idle", 0),
    ("cancel q --task a --task b", 2),
):
    try:
        run(words.split(), None)
    except SystemExit as error:
        assert (error.code or 0) == status, words
"""
    names = "concurrent:_threads_queues asyncio:_context logging:_fmt logging:callHandlers"
    done = run(database, program, *names.split(), "typer:make_parser", "typer:process_value")
    assert "can have only one value" in done.stderr
    assert not client.list_jobs(queue="q")


def test_attributes_of_a_model():
    class Order(BaseModel):
        number: int

        # pydantic's compiled code sets this name, so its source cannot rename it.
        def __getattribute__(self, name):
            if name == "__pydantic_private__":
                raise AttributeError(name)
            return super().__getattribute__(name)

        def __getattr__(self, name):
            raise AttributeError(name)

    assert difference(Order(number=1), Order(number=1), []) is None
    assert difference(Order(number=1), Order(number=2), [])
