"""The Prometheus alerting rules, and the count of deaths on which one of them relies."""

import os
import re
import shutil
import subprocess
from datetime import timedelta
from pathlib import Path

import pytest

from pgq_sql import Client, Worker
from pgq_sql.metrics import QueueMetrics, WorkerMetrics
from support.pages import code, set_clock, text_of
from support.postgres.servers import ROOT

RULES = ROOT / "examples" / "prometheus" / "alerts.yml"
CASES = Path(__file__).with_name("alerts_test.yml")
GUIDE = "docs/howto/alerts.md"
TABLE = "docs/reference/monitoring.md#Alerts"
DIE = "select pgq_sql.dead_letter(job_id, token, 'no') from pgq_sql.claim('q', 'me', %s)"


def promtool(*arguments):
    program = os.environ.get("PGQ_TEST_PROMTOOL") or shutil.which("promtool")
    if not program:
        pytest.skip("install promtool or set PGQ_TEST_PROMTOOL")
    done = subprocess.run([program, *arguments], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.fixture
def database(database_with_settable_clock):
    return database_with_settable_clock


def test_the_rules_pass_their_unit_tests():
    promtool("test", "rules", CASES)


def test_the_guides_configuration_loads_the_rules(tmp_path):
    shutil.copy(RULES, tmp_path)
    (tmp_path / "prometheus.yml").write_text(code(GUIDE, "yaml"))
    promtool("check", "config", "--lint=all", "--lint-fatal", tmp_path / "prometheus.yml")


def test_every_alert_is_explained():
    alerts = re.findall(r"alert: (\w+)", RULES.read_text())
    assert re.findall(r"(?m)^\| `(Pgq\w+)`", text_of(TABLE)) == alerts, (
        f"list the alerts in {TABLE}, in the order of {RULES.name}"
    )


def test_the_rules_name_existing_metrics(client):
    workers = WorkerMetrics(Worker(client, {"q": print}))
    families = [*QueueMetrics(client).describe(), *workers.collect()]
    names = {one.name + ("_total" if one.type == "counter" else "") for one in families}
    used = set(re.findall(r"pgq_(?!sql)\w+", RULES.read_text()))
    assert used
    assert used <= names


def samples(client, name):
    found = (one for family in QueueMetrics(client).collect() for one in family.samples)
    return {one.labels["queue"]: one.value for one in found if one.name == name}


def deaths(client):
    return samples(client, "pgq_dead_total")


class TestDeaths:
    def test_deleting_and_redriving_do_not_hide_deaths(self, client, conn):
        assert deaths(client) == samples(client, "pgq_last_dead_timestamp_seconds") == {"q": 0}
        client.alter_queue("q", keep_dead=timedelta(minutes=1))
        client.enqueue_many("q", [1, 2, 3])
        conn.execute(DIE, [2])
        set_clock(conn, "clock_timestamp()", 3600)
        conn.execute(DIE, [1])
        client.sweep()
        ((job_id, died),) = conn.execute("select job_id, dead_at from pgq_sql.dead_jobs")
        client.redrive([job_id])
        assert deaths(client) == {"q": 3}
        assert samples(client, "pgq_last_dead_timestamp_seconds") == {"q": died.timestamp()}
        assert conn.execute("select count(*) from pgq_sql.death_count").fetchone() == (1,)

    def test_a_dead_letter_counts_after_it_was_consumed(self, client, conn):
        client.create_queue("letters")
        client.enqueue("q")
        client.alter_queue("q", dead_letter_queue="letters")
        client.enqueue("q")
        conn.execute(DIE, [2])
        conn.execute("select pgq_sql.ack(job_id, token) from pgq_sql.claim('letters', 'me', 2)")
        assert samples(client, "pgq_dead_letters") == {"q": 0}
        assert deaths(client) == {"q": 2, "letters": 0}

    def test_deaths_without_a_worker(self, client, conn):
        for name in "expires", "crashes", "child":
            client.create_queue(name, max_attempts=1)
        client.enqueue("expires", expires_in=timedelta(minutes=1))
        client.enqueue("crashes")
        client.claim("crashes", "me")
        with conn.transaction():
            parent = client.enqueue("q", conn=conn).job_id
            client.enqueue("child", parent_id=parent, conn=conn)
        client.dead_letter_job(parent)
        set_clock(conn, "clock_timestamp()", 3600)
        client.sweep()
        assert deaths(client) == {"expires": 1, "crashes": 1, "q": 1, "child": 1}

    def test_a_dropped_queue_reports_only_its_recent_deaths(self, client, conn):
        client.dead_letter_job(client.enqueue("q").job_id)
        client.drop_queue("q", force=True)
        assert (deaths(client), samples(client, "pgq_jobs")) == ({"q": 1}, {})
        set_clock(conn, "clock_timestamp()", 3601)
        assert deaths(client) == {}
        client.create_queue("q")
        assert deaths(client) == {"q": 1}

    @pytest.mark.parametrize("level", ["read committed", "repeatable read", "serializable"])
    def test_concurrent_deaths_neither_wait_nor_fail(self, client, conn, connect, level):
        set_clock(conn, "timestamptz '2100-01-01'", 0)
        ids = [client.enqueue("q").job_id for _ in range(6)]
        client.dead_letter_job(ids[0])
        slow = connect()
        slow.execute(f"begin isolation level {level}")
        slow.execute("select 1")
        client.dead_letter_job(ids[1])
        for job_id in ids[2:4]:
            slow.execute("select pgq_sql.dead_letter_job(%s)", [job_id])
        conn.execute("set lock_timeout = '5s'")
        conn.execute("select pgq_sql.dead_letter_job(%s)", [ids[4]])
        assert deaths(client) == {"q": 3}
        slow.execute("commit")
        assert deaths(client) == {"q": 5}
        with conn.transaction(force_rollback=True):
            conn.execute("select pgq_sql.dead_letter_job(%s)", [ids[5]])
        assert deaths(client) == {"q": 5}


def test_a_worker_role_gets_the_same_metrics_as_the_owner(client, conn, role):
    client.alter_queue("q", retry_delay=timedelta(0))
    client.enqueue("q")
    for _ in range(3):
        conn.execute("select pgq_sql.retry(job_id, token, 'no') from pgq_sql.claim('q', 'me')")
    with Client(role()) as worker:
        ((name,),) = worker._database.query("select current_user::text")
        client.grant_access(name, "worker")
        for one in client, worker:
            assert samples(one, "pgq_retrying_attempts") == {"q": 3}
