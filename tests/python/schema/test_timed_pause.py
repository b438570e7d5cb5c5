"""The pause of a queue can have an end."""

import re
from datetime import UTC, datetime, timedelta

import psycopg
import pytest
from starlette.testclient import TestClient

from harness.races.interleaving import CLOCK
from pgq_sql import InvalidArgument, Worker
from pgq_sql.web import create_app
from support.commands.cli import pgq
from support.postgres.servers import wait_until
from support.postgres.sql import scalar
from support.worker.workers import running

HOUR = timedelta(hours=1)
LATER = datetime(2200, 1, 1, tzinfo=UTC)


@pytest.mark.parametrize(
    ("settings", "options"), [({}, {}), ({}, {"group_key": "g"}), ({"max_running": 5}, {})]
)
def test_the_pause_is_over_at_its_end(client, conn, settings, options):
    conn.execute("set search_path = pgq_sql")
    conn.execute(CLOCK.read_text())
    client.enqueue("q", **options)
    assert client.pause_queue("q", duration=HOUR)
    client.alter_queue("q", max_attempts=3, **settings)
    client.sweep(conn=conn)
    assert client.claim("q", "w", conn=conn) == []
    assert 3_500_000 < client.claim_delay_ms("q", 10_000_000, conn=conn) <= 3_600_000
    conn.execute("set test.ahead = '1 hour'")
    assert not client.queue_stats("q", conn=conn).paused
    assert "paused" not in [one.reason for one in client.explain_job(1, conn=conn)]
    assert len(client.claim("q", "w", conn=conn)) == 1
    client.sweep(conn=conn)
    assert not scalar(conn, "select paused or exists (table queue_pause) from queues")


def test_a_pause_is_never_shortened(client):
    client.enqueue("q")
    assert not client.pause_queue("q", until=datetime.now(UTC) - HOUR)
    assert client.pause_queue("q", duration=HOUR)
    assert client.pause_queue("q", until=LATER)
    assert not client.pause_queue("q", duration=HOUR)
    assert client.next_run_at("q") == client.explain_job(1)[0].until == LATER
    assert client.pause_queue("q")
    assert client.explain_job(1)[0].until is None
    assert not client.pause_queue("q", until=LATER)
    assert client.next_run_at("q") is None
    assert client.resume_queue("q")
    assert not client.resume_queue("q")
    with pytest.raises(InvalidArgument):
        client.pause_queue("q", until=LATER, duration=HOUR)


def test_a_waiting_worker_continues_at_the_end(client, conn):
    started = []
    client.enqueue("q")
    client.pause_queue("q", duration=timedelta(seconds=1))
    end = scalar(conn, "select until from pgq_sql.queue_pause")
    worker = Worker(client, {"q": lambda _: started.append(datetime.now(UTC))}, poll_interval=HOUR)
    with running(worker):
        wait_until(lambda: started)
    assert started[0] >= end


def test_an_export_has_the_end_and_a_move_is_refused(client, conn):
    client.pause_queue("q", until=LATER)
    with pytest.raises(psycopg.Error, match="pause that has an end"):
        conn.execute("select pgq_sql._check_move('{q}')")
    lines = list(client.export_jobs(["q"]))
    client.drop_queue("q")
    client.import_jobs(lines)
    assert client.next_run_at("q") == LATER


def test_the_command_line_and_the_dashboard_set_the_end(client, database):
    assert "paused for 30m" in pgq(database, "pause", "q", "--duration", "30m").out
    assert pgq(database, "pause", "q", "--until", "2001-01-01T00:00Z", fails=True).code == 2
    with TestClient(create_app(database, auth=lambda _: True)) as web:
        path = "/queue/pause-until?name=q"
        assert path in web.get("/queue?name=q").text
        form = dict(re.findall(r'name="(\w+)" value="(.*?)"', web.get(path).text))
        assert ">ends " in web.post(path, data=form | {"until": "2200-01-01T00:00"}).text
    assert client.next_run_at("q") == LATER


@pytest.mark.lab
def test_a_downgrade_waits_for_the_pause_and_for_control(client, database, as_role):
    role = as_role("control").info.user
    client.pause_queue("q", until=LATER)
    downgrade = ("migrate", "--downgrade", "--to", "0004")
    assert "capability control" in pgq(database, *downgrade, fails=True).err
    client.revoke_access(role, "control")
    assert "has an end" in pgq(database, *downgrade, fails=True).err
    client.pause_queue("q")
    pgq(database, *downgrade)
    pgq(database, "migrate")
    assert client.resume_queue("q")
    client.grant_access(role, "control")
