"""At its start, a worker logs the recommended settings that it and its queues lack."""

import logging
import re
import shlex
from datetime import timedelta

import pytest
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import Client, Worker
from pgq_sql.outbox import Forwarder
from support.commands.cli import pgq

DAY = timedelta(days=1)
RETRIES, CRASHES, STOP = "default retries", "can crash a worker", "--announce-stop"


@pytest.fixture
def advice(client, caplog):
    """Starts a worker, and returns its advice or an empty string."""
    caplog.set_level(logging.INFO, "pgq_sql.worker")

    def start(queue="mails", client=client, **options):
        caplog.clear()
        Worker(client, {queue: print}, **options).run(until_idle=True)
        records = [one for one in caplog.records if "recommended" in one.getMessage()]
        assert [one.levelno for one in records] in ([], [logging.INFO])
        return "".join(one.getMessage() for one in records)

    return start


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({}, [RETRIES, STOP]),
        ({"max_crashes": 4}, [RETRIES, STOP]),
        ({"retry_for": DAY}, [CRASHES, STOP]),
        ({"retry_for": DAY, "max_crashes": 6}, [STOP]),
        ({"max_attempts": 1}, []),
        ({"retry_delay": DAY}, []),
    ],
)
def test_following_the_advice_ends_it(client, conn, database, advice, settings, expected):
    client.create_queue("mails", **settings)

    text = advice()
    assert [one for one in (RETRIES, CRASHES, STOP) if one in text] == expected

    for command in re.findall("`pgq (.*?)`", text):
        pgq(database, *shlex.split(command))
    assert advice(announce_stop=STOP in text) == ""
    limits = conn.execute("select value from pgq_sql.queue_options").fetchall()
    assert limits == [(settings.get("max_crashes", 6),)] * bool(expected)


def test_a_forwarder_gets_no_advice(client, caplog, advice):
    client.create_queue("outbox")
    assert RETRIES in advice("outbox")
    caplog.clear()

    Forwarder(client, "outbox", client).run(until_idle=True)

    assert "recommended" not in caplog.text


def test_many_queues_share_one_short_record(conn, advice):
    conn.execute("select pgq_sql.create_queue('t_' || n) from generate_series(10, 39) n")
    conn.execute("select pgq_sql.create_queue('tx')")

    assert advice("t_*", announce_stop=True) == (
        "recommended settings are missing: the default retries of queues t_10, t_11, t_12 and 27"
        " more end within seconds (run `pgq alter QUEUE --retry-for 1d --max-crashes 6` for each)"
    )


def test_a_role_that_cannot_read_settings_gets_no_advice(client, conn, role, advice):
    client.create_queue("mails")
    dsn = role()
    with Client(dsn) as limited:
        for capability in ("worker", "observer"):
            user = conninfo_to_dict(dsn)["user"]
            conn.execute("select pgq_sql.grant_access(%s, %s)", [user, capability])
            assert bool(advice(client=limited)) == (capability == "observer")
