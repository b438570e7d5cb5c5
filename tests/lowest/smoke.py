"""Uses each extra once. `make test-lowest` runs this with the lowest declared versions."""

import asyncio
import base64
import json
from importlib import import_module

import django
import psycopg
import pytest
import sqlalchemy
from alembic.migration import MigrationContext
from alembic.operations import Operations
from django.conf import settings
from django.core.management import call_command
from prometheus_client import CollectorRegistry, generate_latest
from typer.testing import CliRunner

import pgq_sql.alembic
from pgq_sql import Client
from pgq_sql.cli import app
from pgq_sql.metrics import QueueMetrics
from pgq_sql.tasks import Tasks
from pgq_sql.tracing import TracedClient
from pgq_sql.web import create_app


def pgq(*arguments, code=0, **options):
    result = CliRunner().invoke(app, arguments, prog_name="pgq", catch_exceptions=False, **options)
    assert result.exit_code == code, result.output
    return result.output


@pytest.fixture
def client(pgq_client, pgq_database, monkeypatch):
    monkeypatch.setenv("PGQ_DSN", pgq_database)
    pgq_client.create_queue("mail")
    return pgq_client


@pytest.mark.parametrize("command", ["create", "worker", "outbox", "import"])
def test_a_missing_argument_is_a_usage_error(command):
    assert "Missing argument" in pgq(command, code=2)


def test_every_command_loads_and_help_is_printed():
    assert "router" in pgq("-h")
    assert "Cron expression" in pgq("schedules", "add", "-h")


@pytest.mark.parametrize("name", ["dashboard", "reloading"])
def test_the_modules_that_commands_import_on_demand(name):
    assert import_module(f"pgq_sql.cli._operations.{name}")


def test_commands(client, pgq_database):
    pgq("--dsn", pgq_database, "enqueue", "-q", "mail", "7", "--delay=1h", env={"PGQ_DSN": "x"})
    assert json.loads(pgq("promote", "mail", "--json")) == {"promoted": 1}
    assert [job.payload for job in client.claim("mail", "w")] == [7]
    assert "mail" in pgq("pause", "--all")
    assert "paused" in pgq("stats", "mail")
    pgq("pause", "--queue", "mail")
    completing = {"_PGQ_COMPLETE": "complete_bash", "COMP_WORDS": "pgq pau", "COMP_CWORD": "1"}
    assert pgq(env=completing).split() == ["pause"]


def test_a_task_runs(client):
    tasks = Tasks(client)
    seen = []

    @tasks.task(queue="mail", name="send")
    def send(number: int) -> None:
        seen.append(number)

    send.enqueue(7)
    tasks.worker().run(until_idle=True)
    assert seen == [7]


def test_metrics(client):
    registry = CollectorRegistry()
    registry.register(QueueMetrics(client))
    assert b'queue="mail"' in generate_latest(registry)


def test_the_dashboard_draws_a_queue(client, pgq_database):
    client.enqueue("mail")
    sent = []

    async def receive():
        return {"type": "http.request"}

    async def send(message):
        sent.append(message)

    scope = {"type": "http", "method": "GET", "path": "/queue", "query_string": b"name=mail"}
    login = (b"authorization", b"Basic " + base64.b64encode(b"user:secret"))
    scope |= {"scheme": "http", "headers": [(b"host", b"localhost"), login]}
    asyncio.run(create_app(pgq_database, password="secret")(scope, receive, send))
    assert sent[0]["status"] == 200
    assert b"<svg" in b"".join(message.get("body", b"") for message in sent)


def test_tracing(client, pgq_database):
    with TracedClient(pgq_database) as traced:
        job = traced.enqueue("mail")
    assert [one.job_id for one in client.claim("mail", "w")] == [job.job_id]


def test_alembic_installs_the_schema(pgq_database):
    engine = sqlalchemy.create_engine(
        "postgresql+psycopg://",
        creator=lambda: psycopg.connect(pgq_database),
        poolclass=sqlalchemy.NullPool,
    )
    with engine.begin() as conn:
        pgq_sql.alembic.upgrade(Operations(MigrationContext.configure(conn)), to="0002", schema="x")
    with Client(pgq_database, schema="x") as other:
        assert other.create_queue("mail")


def test_django_runs_a_command(client, pgq_database, capsys):
    options = psycopg.conninfo.conninfo_to_dict(pgq_database)
    database = {"ENGINE": "django.db.backends.postgresql", "NAME": options.pop("dbname")}
    settings.configure(
        INSTALLED_APPS=["pgq_sql.django"], DATABASES={"default": database | {"OPTIONS": options}}
    )
    django.setup()
    call_command("pgq", "stats", "-q", "mail")
    assert "mail" in capsys.readouterr().out
