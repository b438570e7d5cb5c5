"""A client that is created before PGQ_DSN is set reads it again at its first connection."""

import asyncio
from functools import partial

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import AsyncClient, Client, Worker
from pgq_sql.tasks import Tasks
from support.install.install_methods import pgq
from support.postgres.servers import LIBPQ_VARIABLES, ROOT


@pytest.fixture(autouse=True)
def nowhere(monkeypatch, tmp_path, client):
    """A connection string that reaches no server. libpq's variables reach none either."""
    for name in ("PGQ_DSN", *LIBPQ_VARIABLES):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("PGHOST", str(tmp_path))
    return f"host={tmp_path}"


def order() -> None:
    pass


def test_a_failed_attempt_does_not_count(database, monkeypatch):
    with Client() as late:
        with pytest.raises(psycopg.OperationalError):
            late.check()
        monkeypatch.setenv("PGQ_DSN", database.replace("postgresql:", "postgresql+psycopg:"))
        assert late.enqueue("q").job_id == 1


@pytest.mark.parametrize("kind", [Client, AsyncClient])
def test_workers_that_were_created_earlier(kind, database, monkeypatch):
    late = kind()
    tasks = Tasks(late)
    task = tasks.task(queue="q")(order)
    worker, async_worker = tasks.worker(), tasks.async_worker()
    monkeypatch.setenv("PGQ_DSN", database)
    task.enqueue()
    assert worker.run(until_idle=True).acked == 1
    asyncio.run(task.async_enqueue())
    assert asyncio.run(async_worker.run(until_idle=True)).acked == 1
    late.close() if kind is Client else asyncio.run(late.close())


@pytest.mark.parametrize("source", ["early", "late", "libpq"])
def test_all_connections_use_the_first_database(source, database, nowhere, monkeypatch):
    if source == "early":
        monkeypatch.setenv("PGQ_DSN", database)
    with Client() as client:
        if source == "late":
            monkeypatch.setenv("PGQ_DSN", database)
        for name, value in conninfo_to_dict(database).items() if source == "libpq" else ():
            monkeypatch.setenv("PGDATABASE" if name == "dbname" else f"PG{name}".upper(), value)
        client.check()
        monkeypatch.setenv("PGQ_DSN", nowhere)
        tasks = Tasks(client)
        asyncio.run(tasks.task(queue="q")(order).async_enqueue())
        assert tasks.worker().run(until_idle=True).acked == 1


def save_a_step(job):
    job.step("one", int)


def test_a_child_process_uses_the_workers_database(database, nowhere, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "tests"))
    with Client() as late:
        monkeypatch.setenv("PGQ_DSN", database)
        late.enqueue("q")
        monkeypatch.setenv("PGQ_DSN", nowhere)
        worker = Worker(late, {"q": save_a_step}, processes=1)
        assert worker.run(until_idle=True).acked == 1


JOBS = """
from pgq_sql import Client
from pgq_sql.tasks import Tasks

tasks = Tasks(Client())

@tasks.task
def greet(to: str) -> None:
    print("hello", to)
"""
WSGI = """
import os

from flask import Flask

from jobs import tasks

def create_app() -> Flask:
    app = Flask(__name__)
    app.config.from_prefixed_env()
    os.environ["PGQ_DSN"] = app.config["DATABASE_URL"]
    return app

app = create_app()
"""


def test_an_application_factory_sets_the_dsn(client, database, tmp_path):
    (tmp_path / "jobs.py").write_text(JOBS)
    (tmp_path / "wsgi.py").write_text(WSGI)
    arguments = "worker", "wsgi:tasks", "--until-idle", "--processes=1"
    run_worker = partial(pgq, None, *arguments, cwd=tmp_path, env={"FLASK_DATABASE_URL": database})
    run_worker()
    client.enqueue("default", {"to": "ada"}, headers={"task": "greet"})
    done = run_worker()
    assert "acked 1" in done.out, done.err
