"""Checks that Prometheus fires each alert in its situation, and no other.

Prometheus loads the alerting rules, with each minute shortened to two seconds. It scrapes a `pgq
worker` that has the roles and the container's command line of the production guide. The experiment
creates one situation after another, waits for exactly the expected alerts, removes the cause, and
waits for silence. For the last situation, Prometheus scrapes the `QueueMetrics` of a router
instead. Every alert of the rules file must have fired by the end.

A death must fire `PgqJobsDied` even if the reported number of dead jobs does not rise. That is the
case in a queue with 11,000 dead jobs, while older ones are purged, and if the dead letter is
consumed at once.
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
from datetime import timedelta
from functools import partial
from pathlib import Path

import psycopg
from prometheus_client import CollectorRegistry, start_http_server

from lab.environment import describe, installed_database, open_server
from lab.records import Outcome
from pgq_sql import Client
from pgq_sql.metrics import QueueMetrics
from pgq_sql.tasks import Tasks
from support.fixtures import dbname_of
from support.pages import code
from support.postgres.cluster import routed_cluster, server_with_plproxy
from support.postgres.servers import ROOT, wait_until
from support.worker import workers

SUMMARY = """
Each of the {alerts in the rules file} [alerting rules](howto/alerts.md) must fire and end. Their
durations are shortened.
"""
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
select pgq_sql.create_queue(q, max_attempts => 10, visibility_timeout => '10 min')
from unnest('{crashing,hanging,new}'::text[]) q;
select pgq_sql.create_queue('timeouts', max_attempts => 1000, retry_delay => '0');
select pgq_sql.create_queue('grouped', visibility_timeout => '10 min',
  options => '{"max_backlog": 2}');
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
        self.fired = set()

    def get(self, path):
        with urllib.request.urlopen(f"{self.url}/{path}", timeout=10) as response:
            return json.load(response)["data"]

    def has_metrics(self):
        with suppress(OSError):
            return [one["value"][1] for one in self.get("query?query=pgq_up")["result"]] == ["1"]
        return False

    def rule_names(self):
        return {rule["name"] for group in self.get("rules")["groups"] for rule in group["rules"]}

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
        names = {name.split()[0] for name in seen}
        self.fired |= names
        self.figures[label] = ", ".join(sorted(names)) or "no alert"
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

    label = "jobs succeed, some after a retry, beside a paused queue and old dead jobs"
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

    label = "a job dies in each of the three cases above, and another expires"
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

    label = "a queue has no worker, and nobody consumes the dead letter of another"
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


def stall_situations(watch, conn, client):
    def claim(queue, lease=None):
        """Waits for a job, and holds it as a SQL consumer."""
        query = "select from pgq_sql.claim(%s, 'sql', 10, visibility_timeout => %s)"
        wait_until(lambda: conn.execute(query, [queue, lease]).rowcount, TIMEOUT)

    def cancel_jobs(queue):
        conn.execute("select pgq_sql.cancel(job_id) from pgq_sql.jobs where queue = %s", [queue])

    label = "more jobs than `max_backlog` wait behind a running job of their group"
    with watch.situation(label, "PgqGroupBacklog grouped") as fired:
        for _ in range(5):
            client.enqueue("grouped", group_key="tenant")
        claim("grouped")
        fired()
        cancel_jobs("grouped")

    with watch.situation("a job's lease expires three times", "PgqJobCrashing crashing") as fired:
        client.enqueue("crashing")
        for _ in range(3):
            claim("crashing", lease="1 s")
        claim("crashing")
        fired()
        cancel_jobs("crashing")

    with watch.situation("a second worker lacks a job's task", "PgqUnknownTask new") as fired:
        old_code, new_code = Tasks(client), Tasks(client)
        old_code.task("old", queue="new")(lambda: None)
        new_code.task("new", queue="new")(lambda: None).enqueue()
        with workers.running(old_code.worker()):
            fired()
        cancel_jobs("new")

    with watch.situation("every job of a queue fails", "PgqOutage down") as fired:
        client.create_queue("down", retry_delay=timedelta(hours=1))
        client.enqueue_many("down", range(20))
        conn.execute(
            "select pgq_sql.retry(job_id, token, 'no') from pgq_sql.claim('down', 'sql', 20)"
        )
        client.report_worker("down", ["down"], counts={"down": {"retried": 20}})
        fired()
        cancel_jobs("down")

    label = "a scheduled job that usually takes a second hangs, so its schedule skips ticks"
    alerts = "PgqLongRunningJob hanging", "PgqScheduleSkipping hanging"
    with watch.situation(label, *alerts) as fired:
        counts = json.dumps({"hanging": {"completed": 3, "runs": 3, "run_seconds": 3}})
        conn.execute("select pgq_sql.report_worker('sql', '{hanging}', counts => %s)", [counts])
        conn.execute("select pgq_sql.schedule('tick', 'hanging', every => '1s', overlap => 'skip')")
        claim("hanging")
        # The database reports both stalls after a real minute.
        for _ in range(63):
            time.sleep(1)
            conn.execute("select pgq_sql.sweep()")
            watch.firing({*alerts})
        fired()
        client.unschedule("tick")
        cancel_jobs("hanging")


def timeout_situation(watch, conn, client):
    """Fails four jobs as a SQL consumer, so that no scrape sees them between two attempts."""
    alert = "PgqFailingJobsHoldSlots timeouts"
    each_job = "select pgq_sql.{} from pgq_sql.jobs where queue = 'timeouts'".format
    claim = "select pgq_sql.claim('timeouts', 'sql', 4)"

    def time_out():
        conn.execute(each_job("heartbeat(job_id, token, '10 min')"))
        time.sleep(5 * SECONDS_PER_MINUTE)
        with conn.transaction():
            conn.execute(each_job("retry(job_id, token)"))
            conn.execute(claim)

    with watch.situation("jobs keep timing out, and run again at once", alert) as fired:
        client.enqueue_many("timeouts", ["hangs"] * 4)
        conn.execute(claim)
        for _ in range(3):
            watch.firing(set())
            time_out()
        fired()
        for _ in range(2):
            time_out()
            watch.missed += {alert} - watch.firing({alert})
        client.pause_queue("timeouts")
        time_out()
        conn.execute(each_job("suspend(job_id)"))
        client.resume_queue("timeouts")


@contextmanager
def exported_cluster(server, port):
    """Yields a router with shards, and serves its metrics on the port."""
    with (
        installed_database(server) as template,
        server_with_plproxy(server) as router_server,
        routed_cluster(router_server, server, dbname_of(template)) as cluster,
        Client(cluster.dsn) as client,
    ):
        registry = CollectorRegistry()
        registry.register(QueueMetrics(client))
        exporter, _ = start_http_server(port, "127.0.0.1", registry)
        with exporter:
            try:
                yield cluster
            finally:
                exporter.shutdown()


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
        client = stack.enter_context(Client(dsn))
        timeout_situation(watch, conn, client)
        stall_situations(watch, conn, client)
        situations(watch, conn, worker, role)
        log = (folder / "worker").read_text()
        misreported = "database unavailable" in log or "lacks the observer capability" not in log

        with watch.situation("the database refuses the worker's connections", "PgqDown") as fired:
            server.execute(f"alter role {role} nologin")
            end = "select pg_terminate_backend(pid) from pg_stat_activity where usename = %s"
            server.execute(end, [role])
            fired()
            server.execute(f"alter role {role} login")
        with watch.situation("the worker is killed", "PgqDown") as fired:
            worker.kill()
            fired()
            cluster = stack.enter_context(exported_cluster(server, port))
        with watch.situation("a shard is unreachable", "PgqShardDown") as fired, cluster.down(1):
            fired()

        version = watch.get("status/buildinfo")["version"]
        declared = watch.rule_names()
        watch.figures["alerts in the rules file"] = len(declared)
        violations = {
            "alerts of the rules file that never fired": len(declared - watch.fired),
            "alerts that did not fire in their situation": len(watch.missed),
            "unexpected alerts": len(watch.unexpected),
            "revoked capabilities that the worker's log did not report correctly": int(misreported),
        }
        details = [f"missed: {watch.missed}", f"unexpected: {watch.unexpected}"]
        details += [f"never fired: {declared - watch.fired}", log[-3000:]]
        return Outcome(
            f"{describe(server)}, with Prometheus {version}", watch.figures, violations, details
        )
