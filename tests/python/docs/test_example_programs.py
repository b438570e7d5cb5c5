"""Runs the programs in examples/. Every consumer passes the same tests.

The programs of the previous release also run, where they differ.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict
from psycopg.types.json import Jsonb

from support.install.programs import require
from support.install.releases import MAIN, tree, versions
from support.integrations.grants import granted_template
from support.postgres.servers import ROOT, wait_until
from support.postgres.sql import scalar
from support.schema.injection import inject, redefine, wrap

NODE_MODULES = ROOT / "examples/node/node_modules"
GO_DRIVER = Path("/usr/share/gocode/src/github.com/lib/pq")
FOREVER = 600  # seconds; longer than any test


@pytest.fixture(
    scope="module",
    params=[
        (name, written_for)
        for name in ("node", "go", "python")
        for written_for in versions(f"examples/{name}")
    ],
    ids="-".join,
)
def command(request, tmp_path_factory):
    name, written_for = request.param
    source = tree(written_for) / "examples" / name
    if name == "python":
        return [sys.executable, source / "consumer.py"]
    if name == "node":
        found = shutil.which("node") and (NODE_MODULES / "pg").exists()
        require(found, "install Node.js and run `npm ci --prefix examples/node`")
        if not (source / "node_modules").exists():
            (source / "node_modules").symlink_to(NODE_MODULES)
        return ["node", source / "worker.js"]
    require(shutil.which("go") and GO_DRIVER.exists(), "install golang-go golang-github-lib-pq-dev")
    build = shutil.copytree(source, tmp_path_factory.mktemp("go") / "source")
    # The versions share the compiled driver.
    cache = tmp_path_factory.getbasetemp() / "go-cache"
    env = {"GOCACHE": str(cache), "GOPATH": f"{build}.path", **os.environ, "GOPROXY": "off"}
    for arguments in (["mod", "edit", f"-replace=github.com/lib/pq={GO_DRIVER}"], ["build"]):
        subprocess.run(["go", *arguments], cwd=build, env=env, check=True)
    return [build / "worker"]


class Receipts:
    """The queue of the examples, and the consumers that a test has started."""

    def __init__(self, conn, command, dsn, log):
        self.conn, self.command, self.dsn, self.log = conn, command, dsn, log
        self.processes = []

    def start(self, **settings):
        env = {"PGSSLMODE": "disable", **os.environ, "PGQ_DSN": self.dsn}
        env |= {name.upper(): str(value) for name, value in settings.items()}
        with self.log.open("a") as log:
            self.processes.append(subprocess.Popen(self.command, env=env, stdout=log, stderr=log))
        return self.processes[-1]

    def value(self, query, *values):
        return self.conn.execute(query, values or None).fetchone()[0]

    def wait(self, query, *values):
        wait_until(lambda: self.value(query, *values), 30, message=f"{query} {values}")

    def enqueue(self, order, seconds=0, lease="1 h"):
        query = "select job_id from enqueue('receipts', %s, visibility_timeout => %s)"
        return self.value(query, Jsonb({"order_id": order, "seconds": seconds}), lease)

    def wait_started(self, order):
        line = f"sending receipt {order}\n"
        wait_until(lambda: line in self.log.read_text(), 30, message=line)

    def wait_done(self, job):
        self.wait("select exists (select from done_jobs where job_id = %s)", job)

    def wait_asleep(self, admin):
        asleep = """select bool_and(state = 'idle' and state_change < now() - interval '100 ms')
            from pg_stat_activity where usename = %s"""
        user = conninfo_to_dict(self.dsn)["user"]
        self.wait("select not _no_idle_consumer(id) from queue where current")
        wait_until(lambda: admin.execute(asleep, [user]).fetchone()[0], 30)

    def states(self):
        return self.conn.execute("select state, attempt from all_jobs order by job_id").fetchall()


@pytest.fixture(scope="module")
def granted(server, template):
    with granted_template(server, template, "worker") as granted:
        yield granted


@pytest.fixture
def database(clone, granted):
    with clone(granted.template) as dsn:
        yield dsn


@pytest.fixture
def receipts(command, conn, database, granted, tmp_path):
    conn.execute("set search_path = pgq_sql")
    conn.execute("select create_queue('receipts', keep_done => '1 h', retry_delay => '0')")
    receipts = Receipts(conn, command, granted.dsn(database), tmp_path / "log")
    receipts.log.touch()
    yield receipts
    for process in receipts.processes:
        process.kill()
        process.wait()
    print(receipts.log.read_text())


def test_crash(receipts, conn):
    first, _, last = receipts.enqueue(1, FOREVER), receipts.enqueue(2), receipts.enqueue(3, FOREVER)
    waiting = receipts.enqueue(4)
    process = receipts.start(concurrency=2)
    receipts.wait_started(3)
    receipts.wait("select count(*) = 1 from done_jobs")
    process.kill()
    process.wait()
    # The finished job is acked, and the job that could not start is not claimed.
    assert receipts.states() == [("running", 1), ("done", 1), ("running", 1), ("ready", 0)]
    conn.execute(
        "update job set lease_until = now(), payload = payload - 'seconds' where attempt > 0"
    )
    receipts.start(poll_ms=50)
    for job in (first, last, waiting):
        receipts.wait_done(job)
    assert receipts.states() == [("done", 2), ("done", 1), ("done", 2), ("done", 1)]


def test_lost_lease(receipts, conn):
    receipts.enqueue(1, FOREVER, lease="2 s")
    receipts.start(concurrency=1)
    receipts.wait_started(1)
    receipts.wait("select lease_until > %s from job", receipts.value("select lease_until from job"))
    with conn.transaction():
        assert receipts.value("select release(id, token) from job") == "released"
        lease = conn.execute("select job_id, token from claim('receipts', 'other', 1, '1 h')")
    # The only handler must have stopped for the next job to run.
    receipts.wait_done(receipts.enqueue(2))
    assert receipts.value("select ack(%s, %s)", *lease.fetchone()) == "acked"


def test_rate_limit(receipts, conn):
    conn.execute("select alter_queue('receipts', rate_limit => 1, rate_interval => '400 ms')")
    conn.execute("create sequence claims")
    counted = "perform nextval('claims'); return query select * from ORIGINAL;"
    inject(conn, redefine("_claim_under_limits", counted))
    jobs = [receipts.enqueue(order) for order in range(3)]
    receipts.start(poll_ms=FOREVER * 1000)
    receipts.wait_done(jobs[-1])
    assert receipts.states() == [("done", 1)] * 3
    assert 3 <= receipts.value("select last_value from claims") <= 40


def test_idle_wake_up_and_failure(receipts, admin):
    receipts.start(poll_ms=FOREVER * 1000)
    for order in (1, 2):
        receipts.wait_asleep(admin)
        receipts.wait_done(receipts.enqueue(order))
    assert receipts.value("select result from done_jobs order by job_id") == {"sent": 1}
    receipts.value("select enqueue('receipts', '{}', max_attempts => 2)")
    receipts.wait("select exists (select from dead_jobs)")
    assert receipts.states()[-1] == ("dead", 2)
    assert "order_id" in receipts.value("select error from dead_jobs")
    with receipts.conn.transaction():
        oversized = receipts.enqueue(3)
        receipts.value("update queue set max_payload = 4 returning id")
    receipts.wait_done(oversized)
    assert receipts.value("select result from done_jobs where job_id = %s", oversized) is None


def test_a_queue_is_recreated_while_the_consumer_is_busy(receipts, conn, admin):
    receipts.enqueue(1, FOREVER, lease="3 s")
    receipts.start(concurrency=1, poll_ms=FOREVER * 1000)
    receipts.wait_started(1)
    receipts.wait("select _no_idle_consumer(id) from queue where current")

    with conn.transaction():
        conn.execute("select drop_queue('receipts', force => true)")
        conn.execute("select create_queue('receipts', keep_done => '1 h')")

    # A heartbeat stops the handler. Only a notification on the new channel ends the next sleep.
    for order in (2, 3):
        receipts.wait_asleep(admin)
        receipts.wait_done(receipts.enqueue(order))


def test_a_consumer_polls_while_it_is_advised_to(receipts, conn, admin):
    conn.execute("create table advice as select 10 as poll_ms, 20 as valid_ms")
    conn.execute("create sequence questions")
    answer = "perform nextval('questions'); return query table advice;"
    inject(conn, redefine("wait_advice", answer))
    receipts.start(poll_ms=FOREVER * 1000)
    receipts.wait_asleep(admin)
    receipts.wait_done(receipts.enqueue(1))

    # It asks again without a notification, and only a poll can find the second job.
    receipts.wait("select last_value >= 3 from questions")
    assert receipts.value("select _no_idle_consumer(id) from queue")
    receipts.wait_done(receipts.enqueue(2))

    conn.execute("update advice set poll_ms = null, valid_ms = %s", [FOREVER * 1000])
    receipts.wait_asleep(admin)
    questions = receipts.value("select last_value from questions")
    receipts.wait_done(receipts.enqueue(3))
    assert receipts.value("select last_value from questions") == questions


def test_a_consumer_of_a_paused_queue_follows_the_advice(receipts, conn):
    conn.execute("select pause_queue('receipts')")
    inject(conn, redefine("wait_advice", "return query select 10, 1000;"))
    receipts.start()
    receipts.wait("select not _no_idle_consumer(id) from queue")
    # The first notifications can precede the consumer's LISTEN.
    receipts.wait("select _no_idle_consumer(id) from queue, enqueue('receipts')")
    assert set(receipts.states()) == {("ready", 0)}


def test_claim_delay_ms_shortens_an_advised_pause(receipts, conn, admin, request):
    if not request.node.callspec.id.endswith(MAIN):
        pytest.skip("the previous release's programs sleep for the whole pause")
    inject(conn, redefine("wait_advice", f"return query select {FOREVER * 1000}, 1000;"))
    receipts.start()
    receipts.wait_asleep(admin)
    query = "select max(job_id) from enqueue_many('receipts', %s, delays => '{0 s, 1 s}')"
    delayed = receipts.value(query, [Jsonb({"order_id": 1, "seconds": 0})] * 2)
    receipts.wait_done(delayed)


def test_sweep_in_turns(receipts, conn):
    receipts.enqueue(1)
    conn.execute("""
        select ack(job_id, token) from claim('receipts', 'w');
        update done_job set keep_until = now() - interval '3 days';
        create sequence sweeps; create sequence turns""")
    inject(
        conn,
        wrap("_sweep_history", before="perform nextval('sweeps');"),
        wrap("reserve_sweep", after="perform nextval('turns');"),
    )
    receipts.start()
    receipts.start()
    # Each consumer asks for a turn, and the one that sweeps asks again.
    receipts.wait("select last_value >= 3 from turns")
    assert receipts.value("select count(*) from done_job") == 0
    assert receipts.value("select last_value from sweeps") == 1


def test_a_kill_during_a_shutdown_is_no_crash(receipts):
    receipts.enqueue(1, FOREVER)
    process = receipts.start(drain_ms=1000 * FOREVER)
    receipts.wait_started(1)
    process.terminate()
    receipts.wait("select count(*) = 1 from stopping_lease join job using (token)")
    assert receipts.states() == [("running", 1)]


def test_shutdown_without_announce_stop(receipts, conn):
    conn.execute("drop function announce_stop")
    receipts.enqueue(1, FOREVER)
    process = receipts.start(drain_ms=800)
    receipts.wait_started(1)
    process.terminate()
    assert process.wait(30) == 0
    assert receipts.states() == [("ready", 0)]
    assert "could not announce the stop" in receipts.log.read_text()


def test_shutdown(receipts):
    receipts.enqueue(1, FOREVER)
    receipts.enqueue(2, 0.3)
    process = receipts.start(drain_ms=800)
    receipts.wait_started(2)
    process.terminate()
    assert process.wait(30) == 0
    assert receipts.states() == [("ready", 0), ("done", 1)]


@pytest.mark.parametrize(("settle", "outcomes"), [("ack", "acked gone"), ("retry", "retried lost")])
def test_a_lease_outlasts_its_session_but_wait_begin_does_not(
    conn, connect, admin, settle, outcomes
):
    """The section Reconnect of other-languages.md relies on both."""
    conn.execute("select pgq_sql.create_queue('q'), pgq_sql.enqueue('q')")
    old = connect()
    old.execute("select pgq_sql.wait_begin('q')")
    lease = old.execute("select job_id, token from pgq_sql.claim('q', 'w', 1, '1 h')").fetchone()

    admin.execute("select pg_terminate_backend(%s)", [old.info.backend_pid])

    wait_until(lambda: scalar(conn, "select pgq_sql._no_idle_consumer(id) from pgq_sql.queue"), 30)
    assert scalar(conn, "select outcome from pgq_sql.heartbeat(%s, %s)", *lease) == "extended"
    for outcome in outcomes.split():
        assert scalar(conn, f"select pgq_sql.{settle}(%s, %s)", *lease) == outcome


def test_a_recreated_queue_ends_wait_begin(conn):
    conn.execute("select pgq_sql.create_queue('q')")
    channel = scalar(conn, "select pgq_sql.wait_begin('q')")
    conn.execute("select pgq_sql.drop_queue('q'), pgq_sql.create_queue('q')")

    with pytest.raises(psycopg.Error) as raised:
        conn.execute("select pgq_sql.wait_end('q')")

    assert raised.value.sqlstate == "JQ004"
    assert scalar(conn, "select pgq_sql.wait_begin('q')") != channel
