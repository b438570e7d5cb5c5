"""Checks that Prometheus fires each alert in its situation, and no other.

Prometheus loads the [alerting rules](howto/alerts.md), with each minute shortened to two seconds.
It scrapes a `pgq worker` that has the roles and the container's command line of the production
guide. The experiment creates one situation after another, waits for exactly the expected alerts,
removes the cause, and waits for silence. It has no router, so only promtool's unit tests cover
`PgqShardDown`.
"""

import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path

import psycopg

from lab.environment import describe, installed_database, open_server
from lab.records import Outcome
from support.pages import code
from support.postgres.servers import ROOT, wait_until

GUIDE = "docs/howto/production.md"
SECONDS_PER_MINUTE = 2
TIMEOUT = 45 * SECONDS_PER_MINUTE

APP = """
import time

def handle(job):
    if job.payload == "fails" or (job.payload == "fails once" and job.attempt == 1):
        raise ValueError
    if job.payload == "slow" and job.attempt == 1:
        time.sleep(3)

tasks = {"mails": handle, "short": handle}
"""
DIE = """select count(*) from (
  select array_agg(job_id) ids, array_agg(token) tokens from pgq_sql.claim(%s, 'sql', 1000)
) c, pgq_sql.dead_letter_many(ids, tokens)"""
SETUP = """
select pgq_sql.create_queue('short', visibility_timeout => '2 s');
select pgq_sql.create_queue('letters');
select pgq_sql.create_queue('routed', dead_letter_queue => 'letters');
select pgq_sql.create_queue('consumed', dead_letter_queue => 'letters');
select pgq_sql.create_queue(q) from unnest('{full,purged,expiring,unserved,paused}'::text[]) q;
select pgq_sql.pause_queue('paused'), pgq_sql.enqueue('paused');
select pgq_sql.enqueue('full') from generate_series(1, 11000);
select pgq_sql.enqueue('purged') from generate_series(1, 50);
"""


def missing_programs():
    return [] if shutil.which("prometheus") else ["prometheus"]


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return probe.getsockname()[1]


def shortened(rules):
    rules = re.sub(r"\b(\d+)m\b", lambda minutes: f"{int(minutes[1]) * SECONDS_PER_MINUTE}s", rules)
    return rules.replace(" * 60", f" * {SECONDS_PER_MINUTE}")


@contextmanager
def running(command, log, **options):
    with log.open("w") as out, subprocess.Popen(command, stdout=out, stderr=out, **options) as one:
        try:
            yield one
        finally:
            one.kill()


class Watch:
    """Compares the alerts that Prometheus fires with the expected ones."""

    def __init__(self, port):
        self.url = f"http://127.0.0.1:{port}/api/v1"
        self.figures, self.missed, self.unexpected = {}, [], set()

    def get(self, path):
        with urllib.request.urlopen(f"{self.url}/{path}", timeout=10) as response:
            return json.load(response)["data"]

    def has_metrics(self):
        with suppress(OSError):
            return [one["value"][1] for one in self.get("query?query=pgq_up")["result"]] == ["1"]
        return False

    def firing(self, allowed=None):
        labels = [one["labels"] for one in self.get("alerts")["alerts"] if one["state"] == "firing"]
        names = {f"{one['alertname']} {one.get('queue', '')}".strip() for one in labels}
        if allowed is not None:
            self.unexpected |= names - allowed
        return names

    def expect(self, label, *alerts):
        """Wait until each of the alerts has fired, and record those that have."""
        expected, seen = set(alerts), set()
        deadline = time.monotonic() + TIMEOUT
        while not expected <= seen and time.monotonic() < deadline:
            seen |= self.firing(expected)
            time.sleep(0.2)
        self.missed += expected - seen
        self.figures[label] = ", ".join(sorted({name.split()[0] for name in seen})) or "no alert"
        print(f"  {label}: {sorted(seen)}", flush=True)

    @contextmanager
    def situation(self, label, *alerts):
        """Yield a function that waits for the alerts. Afterwards, wait until they have ended."""
        yield partial(self.expect, label, *alerts)
        wait_until(lambda: not self.firing({*alerts}), TIMEOUT, message=f"silence after {label}")


def situations(watch, conn, worker, role):
    def sql(text, *values):
        return conn.execute(text, values or None)

    def enqueue(queue, payload):
        return sql("select job_id from pgq_sql.enqueue(%s, to_jsonb(%s::text))", queue, payload)

    label = "jobs succeed, some after a retry; a paused queue; 11,000 old dead jobs"
    with watch.situation(label) as fired:
        for _ in range(20 * SECONDS_PER_MINUTE):
            enqueue("mails", "succeeds")
            enqueue("mails", "fails once")
            watch.firing(set())
            time.sleep(1)
        fired()

    with watch.situation("a job keeps failing", "PgqJobsRetrying mails") as fired:
        (job_id,) = enqueue("mails", "fails").fetchone()
        fired()
        wait_until(lambda: sql("select pgq_sql.cancel(%s)", job_id) and not is_live(conn, job_id))

    label = (
        "SQL consumers fail one more than 11,000 dead jobs, one while 50 are purged, and one whose"
        " dead letter is consumed at once; a job expires"
    )
    queues = "full", "purged", "consumed", "expiring"
    with watch.situation(label, *(f"PgqJobsDied {name}" for name in queues)) as fired:
        with conn.transaction():
            sql("select pgq_sql.alter_queue('purged', keep_dead => '30 s')")
            for queue in queues[:3]:
                enqueue(queue, "dies")
                sql(DIE, queue)
            sql("select pgq_sql.ack(job_id, token) from pgq_sql.claim('letters', 'sql')")
            sql("select pgq_sql.sweep_queue('purged')")
        assert sql("select dead from pgq_sql.queue_stats('purged')").fetchone() == (1,)
        sql("select pgq_sql.enqueue('expiring', expires_in => '1 s')")
        time.sleep(1.5)
        sql("select pgq_sql.sweep()")
        fired()

    label = "a queue has no worker, and an older dead letter waits in its queue"
    alerts = "PgqBacklog unserved", "PgqDeadLetters routed", "PgqJobsDied routed"
    with watch.situation(label, *alerts) as fired:
        enqueue("routed", "dies")
        sql(DIE, "routed")
        enqueue("unserved", "waits")
        fired()
        sql("select pgq_sql.purge_queue('unserved'), pgq_sql.purge_queue('letters')")

    with watch.situation("the worker stalls for longer than a lease", "PgqLeasesLost") as fired:
        enqueue("short", "slow")
        wait_until(lambda: sql("select running from pgq_sql.queue_stats('short')").fetchone()[0])
        worker.send_signal(signal.SIGSTOP)
        taken = "select pgq_sql.ack(job_id, token) from pgq_sql.claim('short', 'sql')"
        wait_until(lambda: sql(taken).fetchall())
        worker.send_signal(signal.SIGCONT)
        fired()

    with watch.situation("the worker's capability is revoked", "PgqDown") as fired:
        sql("select pgq_sql.revoke_access(%s, 'worker')", role)
        fired()
        sql("select pgq_sql.grant_access(%s, 'worker')", role)


def is_live(conn, job_id):
    return conn.execute("select from pgq_sql.jobs where job_id = %s", [job_id]).rowcount > 0


def run(options):
    if missing_programs():
        raise SystemExit("prometheus is not installed")
    with ExitStack() as stack:
        server = stack.enter_context(open_server(options.pg))
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        grants = code(f"{GUIDE}#Create roles", "sql")
        roles = {name: server.create_role() for name in set(re.findall(r"shop_\w+", grants))}
        for name, _ in roles.values():
            stack.callback(server.drop_role, name)
        dsn = stack.enter_context(installed_database(server))
        conn = stack.enter_context(psycopg.connect(dsn, autocommit=True))
        conn.execute(re.sub(r"shop_\w+", lambda name: roles[name[0]][0], grants))
        conn.execute(code(f"{GUIDE}#Migrate in the deploy pipeline", "sql") + SETUP)
        for queue in (*11 * ["full"], "purged"):
            conn.execute(DIE, [queue])
        died = time.monotonic()

        port, web_port = free_port(), free_port()
        command = re.search(r"(?ms)^CMD (.*?\])", code(GUIDE, "dockerfile"))[1].replace("\\\n", "")
        local = {"8080": "0", "9464": str(port), "0.0.0.0": "127.0.0.1"}
        arguments = [local.get(word, word) for word in json.loads(command)[1:]]
        (folder / "app.py").write_text(APP)
        environ = os.environ | {"PGQ_DSN": server.dsn(conn.info.dbname, *roles["shop_worker"])}
        command = [sys.executable, "-m", "pgq_sql", *arguments, "--queue-metrics"]
        worker = stack.enter_context(running(command, folder / "worker", cwd=folder, env=environ))

        rules = (ROOT / "examples" / "prometheus" / "alerts.yml").read_text()
        (folder / "alerts.yml").write_text(shortened(rules))
        config = code("docs/howto/alerts.md", "yaml").replace("localhost:9464", f"127.0.0.1:{port}")
        config += "global: {scrape_interval: 2s, evaluation_interval: 500ms}\n"
        (folder / "prometheus.yml").write_text(config)
        command = ["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data"]
        command.append(f"--web.listen-address=127.0.0.1:{web_port}")
        stack.enter_context(running(command, folder / "prometheus", cwd=folder))

        watch = Watch(web_port)
        wait_until(watch.has_metrics, TIMEOUT, message="pgq_up 1")
        time.sleep(max(0, died + 11 * SECONDS_PER_MINUTE - time.monotonic()))
        wait_until(lambda: not watch.firing(), TIMEOUT, message="silence after the setup")
        role = roles["shop_worker"][0]
        situations(watch, conn, worker, role)
        log = (folder / "worker").read_text()
        misreported = "database unavailable" in log or "lacks the observer capability" not in log

        with watch.situation("the database refuses the worker's connections", "PgqDown") as fired:
            server.execute(f"alter role {role} nologin")
            end = "select pg_terminate_backend(pid) from pg_stat_activity where usename = %s"
            server.execute(end, [role])
            fired()
            server.execute(f"alter role {role} login")
        worker.kill()
        watch.expect("the worker is killed", "PgqDown")

        version = watch.get("status/buildinfo")["version"]
        violations = {
            "alerts that did not fire": len(watch.missed),
            "unexpected alerts": len(watch.unexpected),
            "missing grants that were not logged as such": int(misreported),
        }
        details = [f"missed: {watch.missed}", f"unexpected: {watch.unexpected}", log[-3000:]]
        return Outcome(
            f"{describe(server)}, with Prometheus {version}", watch.figures, violations, details
        )
