"""The scenarios. `make lab ARGS=windows` installs what they need."""

import json
import re
import shlex
import shutil
from pathlib import Path

import pytest
from httpx2 import Client

from lab.windows.wine import python, until_ctrl_c
from support.pages import code
from support.postgres.servers import ROOT, wait_until

PROGRAMS = Path(__file__).parent / "programs"
PGQ = ("-P", "-m", "pgq_sql")
TUTORIAL, FASTAPI = "docs/start/python.md", ROOT / "examples/fastapi"
PAYLOAD = {"price": "$$5", "text": "10%% off", "path": "%PATH% $PATH ~ *", "name": "Zoë 日本 🐘"}


def pgq(*arguments, **options):
    return python(*PGQ, *arguments, **options)


def browser(output):
    return Client(base_url=re.search(r"http://[\d.:]+", output)[0], timeout=60, trust_env=False)


def commands(heading):
    """Return Python's arguments for each command in a section of the tutorial."""
    lines = re.findall(r"(?m)^\$ (?!export)(.*)", code(f"{TUTORIAL}#{heading}", "console"))
    return [[*(PGQ if name == "pgq" else ()), *rest] for name, *rest in map(shlex.split, lines)]


@pytest.fixture
def workers(client, conn):
    conn.execute("create table seen (number int)")
    return shutil.copy(PROGRAMS / "workers.py", ".")


def test_tutorial(empty_database, monkeypatch):
    monkeypatch.setenv("PGQ_DSN", empty_database)
    Path("app.py").write_text(code(TUTORIAL, "python"))
    for command in commands("Install the schema"):
        python(*command)
    assert python(*commands("Enqueue a job")[0]).strip() == b"1"
    with until_ctrl_c(*commands("Run a worker")[0]) as wait_for:
        wait_for("will be retried: ConnectionError: the mail server is down")
        assert json.loads(python(*commands("Get the result")[0])) == "sent to ada@example.com"
    with (
        until_ctrl_c(*commands("Open the dashboard")[0], "--port", "0") as wait_for,
        browser(wait_for("Ctrl-C stops it")) as http,
    ):
        assert "the mail server is down" in http.get("/jobs/1").text
        assert http.get("/static/app.js").headers["content-type"].startswith("text/javascript")
        for page in ("", "queues", "queue?name=emails", "jobs", "dead", "schedules", "workers"):
            assert http.get(f"/{page}").status_code == 200, page


@pytest.mark.parametrize("kind", ["threads", "coroutines"])
def test_worker_in_a_program(workers, conn, kind):
    python(workers, kind)
    assert conn.execute("select count(*) from seen").fetchone() == (20,)


@pytest.mark.parametrize(("tasks", "task"), [("tasks", "insert"), ("async_tasks", "async_insert")])
def test_worker_command(workers, client, conn, tasks, task):
    with until_ctrl_c(*PGQ, "worker", f"workers:{tasks}"):
        python("-c", f"import asyncio, workers; asyncio.run(workers.{task}.async_enqueue(21))")
        pgq("wait", "1")
    assert conn.execute("select number from seen").fetchall() == [(21,)]


def test_ctrl_break_lets_the_running_job_finish(workers):
    python("-c", "import workers; workers.ctrl_break.enqueue()")
    assert json.loads(pgq("worker", "workers:tasks", "--json"))["acked"] == 1


def test_an_async_pool_is_rejected(workers):
    python(workers, "pool")


@pytest.mark.parametrize("option", ["--processes=2", "--reload"])
def test_child_processes_are_rejected(workers, option):
    with pytest.raises(AssertionError, match="requires a POSIX system"):
        pgq("worker", "workers:tasks", option)


def test_fastapi(conn):
    conn.execute(
        "create table orders (id serial primary key, email text, receipt text, job_id int)"
    )
    conn.execute("select pgq_sql.create_queue('mails')")
    shutil.copytree(FASTAPI, Path.cwd(), dirs_exist_ok=True)
    # The guide's engine uses psycopg, which does not work under the default event loop.
    loop = ("--loop", "asyncio:SelectorEventLoop")
    with (
        until_ctrl_c("-m", "uvicorn", "app:app", "--port", "0", *loop) as wait_for,
        browser(wait_for("Uvicorn running on")) as http,
    ):
        assert http.get("/healthz").status_code == 200
        assert http.post("/orders?email=ada@example.com").json() == {"order": 1}
        wait_until(lambda: conn.execute("select receipt = 'sent' from orders").fetchone()[0], 60)


@pytest.mark.parametrize("program", [PGQ, (PROGRAMS / "manage.py", "pgq")], ids=["pgq", "django"])
def test_arguments_are_stored_as_given(client, conn, program):
    Path("orders.py").touch()
    python(*program, "enqueue", "q", json.dumps(PAYLOAD, ensure_ascii=False))
    python(*program, "subscribe", "orders.*", "q")
    assert client.get_job(1).payload == PAYLOAD
    assert conn.execute("select pattern from pgq_sql.subscriptions").fetchall() == [("orders.*",)]


def test_text_survives_pipes(client):
    pgq("enqueue", "q", "-", stdin=json.dumps(PAYLOAD, ensure_ascii=False).encode())
    export = pgq("export")
    client.purge_queue("q")
    pgq("import", "-", stdin=export)
    assert [job["payload"] for job in json.loads(pgq("jobs", "--json"))] == [PAYLOAD]
    assert b"\r" not in pgq("sql")


def test_inspection_commands(client):
    client.enqueue("q", PAYLOAD)
    pgq("schedules", "add", "nightly", "q", "--cron", "0 3 * * *", "--timezone", "Europe/Paris")
    for command in ("stats", "job 1", "schedules list", "doctor", "--help"):
        assert pgq(*command.split())


def test_demo():
    pgq("demo", "--limit", "10")


def test_pytest_plugin(server):
    shutil.copy(PROGRAMS / "plugin.py", "test_plugin.py")
    assert b" 3 passed" in python("-m", "pytest", "--pgq-dsn", server.dsn())


def test_unread_input_is_reported(client):
    # Wine cannot inspect a Linux pipe, so the program creates a Windows one.
    program = (
        "import os, sys; reader, writer = os.pipe(); os.write(writer, b'1'); os.dup2(reader, 0);"
        " sys.stderr = sys.stdout; from pgq_sql.cli import main\n"
        "try: main()\nexcept SystemExit as error: assert error.code == 2"
    )
    assert b"stdin has input" in python("-c", program, "enqueue", "q")
