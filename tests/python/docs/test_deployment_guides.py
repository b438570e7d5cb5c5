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
from support.commands.forked import run_module
from support.install import install_methods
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


def run_commands(dsn, heading, folder):
    (folder / "app.py").write_text(APP)
    for line in code(f"{PAGE}#{heading}", "sh").splitlines():
        install_methods.pgq(dsn, *shlex.split(line)[1:], cwd=folder)


def attempts_and_hours(conn):
    attempts, hours = conn.execute(
        "select max_attempts, round(extract(epoch from mean) / 3600)"
        " from pgq_sql.queues, pgq_sql.retry_window(queue)"
    ).fetchone()
    return f"runs {attempts} times in about {hours} hours"


@pytest.fixture
def roles(conn, role):
    """Create the queue, run the grants, and return a URI for each role of the page."""
    conn.execute("select pgq_sql.create_queue('mails')")
    grants = code(f"{PAGE}#Create roles", "sql")
    dsns = {name: role() for name in set(re.findall(r"shop_\w+", grants))}
    conn.execute(re.sub(r"shop_\w+", lambda name: conninfo_to_dict(dsns[name[0]])["user"], grants))
    return dsns


def test_the_pipeline_can_be_repeated_and_sets_the_retry_window(conn, database, tmp_path):
    for _ in range(2):
        run_commands(database, "Migrate in the deploy pipeline", tmp_path)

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


def test_the_image_gets_no_file_with_a_password():
    copied = re.findall(r"(?m)^(?:COPY|ADD) (.*) \S+$", code(PAGE, "dockerfile"))
    assert " ".join(copied).split() == ["requirements.txt", "*.whl", "app.py"]


def worker_command(source):
    if source == "unit":
        return shlex.split(re.search(r"(?m)^ExecStart=(.*)", code(PAGE, "ini"))[1])
    if source == "container":
        dockerfile = code(PAGE, "dockerfile")
        return [*json.loads(re.search(r"(?m)^CMD (.*)", dockerfile)[1]), "--queue-metrics"]
    return shlex.split(code("docs/howto/connections.md#Connection poolers", "sh"))


@pytest.mark.parametrize("source", ["container", "unit", "pooler"])
def test_a_worker_finishes_its_job_after_sigterm(conn, roles, tmp_path, source):
    dsn, log = roles["shop_worker"], tmp_path / "log"
    (tmp_path / "app.py").write_text(APP)
    env = {**os.environ, "PGQ_DSN": roles["shop_web"]}
    status, _, errors = run_module(
        "-c", ["import app; app.send.enqueue()"], text=None, cwd=tmp_path, env=env
    )
    assert status == 0, errors
    # Free ports on the loopback address.
    local = {"8080": "0", "9464": "0", "0.0.0.0": "127.0.0.1"}
    arguments = [
        dsn if word.startswith("postgresql://") else local.get(word, word)
        for word in worker_command(source)[1:]
    ]

    with (
        log.open("w") as stderr,
        subprocess.Popen(
            [sys.executable, "-m", "pgq_sql", *arguments],
            cwd=tmp_path,
            env={**os.environ, "PGQ_DSN": dsn},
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
