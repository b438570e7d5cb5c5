"""Runs the SQL and the commands of production.md, and checks claims of from-other-queues.md."""

import json
import os
import re
import shlex
import signal
import subprocess
import sys
import urllib.request

import pytest
from psycopg.conninfo import conninfo_to_dict

from support.commands.cli import UNREACHABLE, pgq
from support.pages import STATEMENT, code, queue_is_empty, set_clock, text_of
from support.postgres.servers import wait_until

PAGE = "docs/howto/production.md"

APP = f"""
import subprocess
from pgq_sql.metrics import JOB_SECONDS

{code(PAGE, "python")}
@tasks.task(queue="mails")
def send() -> None:
    JOB_SECONDS.labels("mails").observe(1)
    subprocess.run("touch started; until [ -e go ]; do sleep 0.02; done", shell=True, check=True)

tasks.schedule(send.prepare(), cron="@yearly")
"""
BLOCKED_APP = f"""
import os, psycopg

{code(PAGE, "python")}
@tasks.task(queue="mails")
def wait() -> None:
    psycopg.connect(os.environ["PGQ_DSN"], autocommit=True).execute("select pg_advisory_lock(1)")
"""


def run_commands(dsn, heading):
    for line in code(f"{PAGE}#{heading}", "sh").splitlines():
        pgq(dsn, *shlex.split(line)[1:])


def attempts_and_hours(conn):
    attempts, hours = conn.execute(
        "select max_attempts, round(extract(epoch from mean) / 3600)"
        " from pgq_sql.queues, pgq_sql.retry_window(queue)"
    ).fetchone()
    return f"runs {attempts} times in about {hours} hours"


@pytest.fixture
def roles(conn, database, role):
    """Run the pipeline and the grants, and return a URI for each role of the page."""
    run_commands(database, "Migrate in the deploy pipeline")
    grants = code(f"{PAGE}#Create roles", "sql")
    dsns = {name: role() for name in set(re.findall(r"shop_\w+", grants))}
    conn.execute(re.sub(r"shop_\w+", lambda name: conninfo_to_dict(dsns[name[0]])["user"], grants))
    return dsns


def test_the_pipeline_can_be_repeated_and_sets_the_retry_window(conn, database, roles):
    run_commands(database, "Migrate in the deploy pipeline")
    run_commands(roles["shop_worker"], "Make sure that something sweeps")

    assert attempts_and_hours(conn) in text_of(PAGE)


def test_the_sql_of_the_pipeline_can_be_repeated_and_sets_the_retry_window(conn):
    for _ in range(2):
        conn.execute(code(f"{PAGE}#Migrate in the deploy pipeline", "sql"))

    assert attempts_and_hours(conn) in text_of(PAGE)


def test_each_alert_query_detects_its_condition(conn, connect, roles):
    monitor = connect(roles["shop_monitor"])
    queries = [query for query, _ in STATEMENT.findall(code(f"{PAGE}#Set up alerts", "sql"))]
    conn.execute("""
        select pgq_sql.create_queue('letters');
        select pgq_sql.create_queue('routed', dead_letter_queue => 'letters');
    """)
    # Sessions of other tests on the same server can cause findings about vacuum.
    assert [monitor.execute(query).fetchall() for query in queries[1:]] == [[]]

    for queue in "mails", "routed":
        conn.execute("select pgq_sql.enqueue_many(%s, array['1', '2']::jsonb[])", [queue])
        conn.execute(
            "select pgq_sql.dead_letter(job_id, token, 'no') from pgq_sql.claim(%s, 'me')", [queue]
        )
    set_clock(conn, "clock_timestamp()", 360)

    findings, letters = (monitor.execute(query).fetchall() for query in queries)
    assert ("backlog", 'queue "mails"') in [row[:2] for row in findings]
    dying = [row[1] for row in findings if row[0] == "jobs are dying"]
    assert (dying, letters) == (['queue "mails"', 'queue "routed"'], [("routed", 1)])
    assert "backlog" in pgq(roles["shop_monitor"], "doctor").out
    assert pgq(UNREACHABLE, "doctor", fails=True).code == 3


def test_the_statement_of_a_killed_job_ends(client, conn, connect, roles, tmp_path):
    section, dsn = f"{PAGE}#End the statements of killed jobs", roles["shop_worker"]
    statement = code(section, "sql")
    assert statement == code("docs/howto/django-deploy.md#Roles", "sql")
    connect(dsn).execute(statement.replace("shop_worker", conninfo_to_dict(dsn)["user"]))
    check, shown = re.search(r"`(show \w+)` must print `(\w+)`", text_of(section)).groups()
    assert connect(dsn).execute(check).fetchone() == (shown,)

    def is_waiting():
        return conn.execute(
            "select exists (select from pg_locks"
            " where not granted and pg_backend_pid() = any(pg_blocking_pids(pid)))"
        ).fetchone()[0]

    (tmp_path / "app.py").write_text(BLOCKED_APP)
    conn.execute("select pg_advisory_lock(1)")
    job_id = client.enqueue("mails", {}, headers={"task": "wait"}).job_id
    command = [sys.executable, "-m", "pgq_sql", "worker", "app:tasks", "--processes=1"]
    with subprocess.Popen(command, cwd=tmp_path, env={**os.environ, "PGQ_DSN": dsn}) as worker:
        try:
            wait_until(is_waiting, timeout=60, message="the task's statement")
            client.cancel(job_id)
            wait_until(lambda: not is_waiting(), timeout=60, message="the end of the statement")
        finally:
            worker.terminate()


def test_the_image_gets_no_file_with_a_password():
    copied = re.findall(r"(?m)^(?:COPY|ADD) (.*) \S+$", code(PAGE, "dockerfile"))
    assert " ".join(copied).split() == ["requirements.txt", "*.whl", "app.py"]


def worker_command(source):
    if source == "unit":
        return shlex.split(re.search(r"(?m)^ExecStart=(.*)", code(PAGE, "ini"))[1])
    if source == "container":
        dockerfile = code(PAGE, "dockerfile").replace(", \\\n", ",")
        return [*json.loads(re.search(r"(?m)^CMD (.*)", dockerfile)[1]), "--queue-metrics"]
    return shlex.split(code("docs/howto/connections.md#Connection poolers", "sh"))


def restarted_container(folder):
    """Return the image's entrypoint and variables, with a stale file in its metrics directory."""
    dockerfile = code(PAGE, "dockerfile")
    created = re.search(r"install -d -o shop (\S+)", dockerfile)[1]
    dockerfile = dockerfile.replace(created, "metrics")
    (folder / "metrics").mkdir()
    (folder / "metrics" / "histogram_1.db").write_text("stale")
    variables = dict(one.split("=") for one in re.search(r"(?m)^ENV (.*)", dockerfile)[1].split())
    return json.loads(re.search(r"(?m)^ENTRYPOINT (.*)", dockerfile)[1]), variables


@pytest.mark.parametrize("source", ["container", "unit", "pooler"])
@pytest.mark.sample(2)
def test_a_worker_finishes_its_job_after_sigterm(conn, roles, tmp_path, source):
    dsn, log = roles["shop_worker"], tmp_path / "log"
    (tmp_path / "app.py").write_text(APP)
    subprocess.run(
        [sys.executable, "-c", "import app; app.send.enqueue()"],
        cwd=tmp_path,
        env={**os.environ, "PGQ_DSN": roles["shop_web"]},
        check=True,
    )
    entrypoint, variables = restarted_container(tmp_path) if source == "container" else ([], {})
    # Free ports on the loopback address, and one child process.
    local = {"8080": "0", "9464": "0", "0.0.0.0": "127.0.0.1", "4": "1"}
    arguments = [
        dsn if word.startswith("postgresql://") else local.get(word, word)
        for word in worker_command(source)[1:]
    ]

    with (
        log.open("w") as stderr,
        subprocess.Popen(
            [*entrypoint, sys.executable, "-m", "pgq_sql", *arguments],
            cwd=tmp_path,
            env={**os.environ, **variables, "PGQ_DSN": dsn},
            stderr=stderr,
        ) as worker,
    ):
        try:
            wait_until((tmp_path / "started").exists, timeout=60, message="the handler's start")
            if source == "container":
                port = re.search(r"/readyz on 127\.0\.0\.1 port (\d+)", log.read_text())[1]
                probe = re.search(r"(?m)^  CMD (.*)", code(PAGE, "dockerfile"))[1]
                probe = json.loads(probe.replace("8080", port))
                subprocess.run([sys.executable, *probe[1:]], check=True)
                port = re.search(r"/metrics on 127\.0\.0\.1 port (\d+)", log.read_text())[1]
                with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as response:
                    lines = response.read().decode().splitlines()
                assert {"pgq_up 1.0", 'pgq_job_seconds_count{queue="mails"} 1.0'} <= set(lines)
            worker.send_signal(signal.SIGTERM)
            (tmp_path / "go").touch()
            assert worker.wait(60) == 0
        finally:
            (tmp_path / "go").touch()
            worker.kill()

    assert queue_is_empty(conn)


@pytest.mark.parametrize(
    ("reports_failures", "claimed"), [(False, [20, 20, 4]), (True, [20, 20, 20])]
)
def test_expired_leases_slow_a_consumer_but_retries_do_not(conn, reports_failures, claimed):
    conn.execute("""
        select pgq_sql.create_queue('q');
        select pgq_sql.enqueue('q') from generate_series(1, 20);
    """)
    counts = []
    for minute in range(3):
        set_clock(conn, "clock_timestamp()", 60 * minute)
        conn.execute("select pgq_sql.sweep()")
        jobs = conn.execute("select job_id, token from pgq_sql.claim('q', 'me', 20)").fetchall()
        counts.append(len(jobs))
        if reports_failures:
            for job in jobs:
                conn.execute("select pgq_sql.retry(%s, %s, 'failed')", job)

    assert counts == claimed
