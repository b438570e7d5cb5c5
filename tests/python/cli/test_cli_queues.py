"""pgq create, alter, drop, grant and revoke."""

from datetime import timedelta

import pytest
from psycopg.conninfo import conninfo_to_dict

from support.commands.cli import assert_usage_error, pgq, pgq_json

pytestmark = pytest.mark.core

FLAGS = (
    "--retry-backoff linear --retry-factor 1.5 --retry-jitter 0.5,1 --keep-dead 1h --policy short"
    " --rate-limit 3 --no-notify"
)
SETTINGS = """
    select concat_ws(' ', retry_backoff, retry_factor, retry_jitter, keep_dead, policy, rate_limit,
      notify) from pgq_sql.queues order by queue"""


def test_create_and_alter_take_the_same_flags(database, client, conn):
    pgq(database, "create", "r", *FLAGS.split())
    assert pgq_json(database, "alter", "q", *FLAGS.split())["changed"] is True
    assert conn.execute(SETTINGS).fetchall() == [("linear 1.5 [0.5,1.0] 01:00:00 short 3 f",)] * 2
    assert "already has" in pgq(database, "alter", "q", "--rate-limit", "3").out
    pgq(database, "alter", "q", "--reset", "rate-limit", "--reset", "notify")
    assert conn.execute(SETTINGS).fetchone() == ("linear 1.5 [0.5,1.0] 01:00:00 short t",)


def test_infinite_keep_done_requires_postgresql_17(database, client, server):
    old = server.version < 170000
    result = pgq(database, "alter", "q", "--keep-done", "forever", fails=old)
    assert ("infinity" in result.err) == old


def test_max_backlog_is_set_and_reset(database):
    pgq(database, "create", "q", "--max-backlog", "0")
    assert not pgq_json(database, "alter", "q", "--max-backlog", "0")["changed"]
    assert pgq_json(database, "alter", "q", "--reset", "max-backlog")["changed"]


def test_max_run_time_of_queue_and_job(database, client):
    pgq(database, "create", "v", "--max-run-time", "5s")
    pgq(database, "enqueue", "v", "1")
    pgq(database, "enqueue", "v", "2", "--max-run-time", "7s")
    leases = [job.lease_until - job.observed_at for job in client.claim("v", "w", 2)]
    assert [lease.total_seconds() for lease in leases] == [5, 7]
    assert pgq_json(database, "alter", "v", "--reset", "max-run-time")["changed"]


def test_group_order_is_set_and_reset(database, conn):
    options = "select name, value from pgq_sql.queue_options where name = 'group_order'"
    pgq(database, "create", "q", "--group-order", "round_robin")
    assert conn.execute(options).fetchall() == [("group_order", "round_robin")]
    pgq(database, "alter", "q", "--reset", "group-order")
    assert conn.execute(options).fetchall() == []


def test_drop_deletes_jobs_only_with_force(database, client):
    client.enqueue("q", {})
    assert "force" in pgq(database, "drop", "q", "--yes", fails=True).err
    assert pgq_json(database, "drop", "q", "--yes", "--force") == {"queue": "q", "removed": 1}


def test_grant_and_revoke(database, client, role):
    dsn = role()
    name = conninfo_to_dict(dsn)["user"]
    pgq(database, "grant", name, "producer", "admin")
    pgq(dsn, "enqueue", "q")
    assert "as the schema's owner" in pgq(dsn, "grant", name, "worker", fails=True).err
    assert pgq_json(database, "revoke", name, "producer") == {"role": name, "revoked": ["producer"]}
    pgq(dsn, "enqueue", "q", fails=True)


@pytest.mark.parametrize(
    "command",
    ["alter q", "alter q --reset size", "alter q --notify --reset notify", "drop q", "grant r all"],
)
def test_usage_errors(command):
    assert_usage_error(command)


def test_the_table_has_the_settings_that_hold_jobs_back(database, client):
    assert "policy" not in pgq(database, "queues").out
    client.create_queue("a", max_running=731, rate_limit=947, rate_interval=timedelta(minutes=1))
    client.create_queue("b", policy="singleton")
    client.create_queue("c", dead_group="block")
    client.pause_queue("c")
    for env in ({}, {"TTY_COMPATIBLE": "1", "NO_COLOR": "1", "COLUMNS": "60"}):
        words = set(pgq(database, "queues", env=env).out.split())
        assert {"731", "947/1m", "singleton", "block", "yes"} <= words
