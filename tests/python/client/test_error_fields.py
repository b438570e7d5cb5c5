"""Errors state in fields the facts that the package needs, and the text yields the same facts."""

import pickle

import psycopg
import pytest

from pgq_sql import Client, PgqError, QueueNotFound
from pgq_sql._sql_interface._error_fields import read_fields
from pgq_sql.errors import _fields_of, from_database
from support.client.drivers import DRIVERS

SETUP = "select pgq_sql.create_queue('mails')"
BATCH = "enqueue_many('mails', '{1,2}', "
CALLS = {
    "enqueue('absent')": {"queue": "absent"},
    """enqueue('mails', options => '{"on_failure": {"queue": "absent"}}')""": {"queue": "absent"},
    """enqueue('mails', options => '{"misspelled": 1}')""": {},
    "enqueue('mails', group_key => '')": {},
    BATCH + "delays => '{0,-1 s}')": {"item": "2"},
    BATCH + """group_keys => '{a,""}')""": {"item": "2"},
    BATCH + """dedup_keys => '{a,""}')""": {"item": "2"},
    BATCH + """options => '{"items": [null, {"group_order": "fifo"}]}')""": {"item": "2"},
}


def facts(fields):
    names = ("constraint", "queue", "item", "shard")
    return {name: value for name in names if (value := getattr(fields, name))}


def error_of(dsn, call):
    with psycopg.connect(dsn) as conn, pytest.raises(psycopg.Error) as caught:
        conn.execute(f"select pgq_sql.{call}")
    return caught.value


def test_the_schema_sets_the_fields(database, conn):
    conn.execute(SETUP)
    for call, expected in CALLS.items():
        assert facts(read_fields(error_of(database, call))) == expected, call


def test_the_text_from_a_router_yields_the_same_facts(cluster):
    with psycopg.connect(cluster.dsn, autocommit=True) as conn:
        conn.execute(SETUP)
    for call, expected in CALLS.items():
        if "on_failure" not in call:  # the router may raise an error of its own for it
            error = error_of(cluster.dsn, call)
            assert facts(read_fields(error)) == {}, call
            assert facts(_fields_of(error)) == expected, call


def test_a_router_sets_the_unreachable_shard(cluster):
    cluster.place("q", 1)
    with cluster.down(1):
        assert facts(read_fields(error_of(cluster.dsn, "enqueue('q')"))) == {"shard": "1"}


@pytest.mark.parametrize("driver", DRIVERS)
@pytest.mark.parametrize(
    ("queue", "options", "expected"),
    [
        ("absent", {}, {"queue": "absent"}),
        ("q", {"items": [{"group_order": "x"}]}, {"item": "1"}),
    ],
)
def test_every_driver_provides_the_fields(shared_database, driver, queue, options, expected):
    with DRIVERS[driver](shared_database) as app, pytest.raises(PgqError) as caught:
        app.wait(app.client.enqueue_many(queue, [1], options=options, conn=app.conn))
    assert facts(read_fields(caught.value)) == expected


def test_a_pickled_error_still_names_its_queue(shared_database):
    with Client(shared_database) as client, pytest.raises(QueueNotFound) as caught:
        client.enqueue("absent")
    copy = pickle.loads(pickle.dumps(caught.value))
    assert (str(copy), copy.hint, copy._queue) == ("no such queue", caught.value.hint, "absent")


def test_an_applications_exception_may_have_any_detail():
    class Rejected(Exception):
        detail = ("not", "text")

    assert from_database(Rejected()) is None
