"""Handlers use Django's connection, in a worker and inside a test's transaction."""

import os

import django
from django.conf import settings
from django.db import connection, connections, transaction
from psycopg.conninfo import conninfo_to_dict

from pgq_sql import Client, Worker
from pgq_sql.testing import drain

options = conninfo_to_dict(os.environ["PGQ_DSN"])
database = {"ENGINE": "django.db.backends.postgresql", "NAME": options.pop("dbname")}
# CONN_MAX_AGE=None keeps a thread's session from one job to the next.
settings.configure(
    DATABASES={
        "default": database | {"OPTIONS": options},
        "lasting": database | {"OPTIONS": options, "CONN_MAX_AGE": None},
    }
)
django.setup()
sessions = set()


def value(query, using="default"):
    with connections[using].cursor() as cursor:
        cursor.execute(query)
        return cursor.fetchone()[0]


def handle(job):
    value("insert into mails default values returning id")
    sessions.add(value("select pg_backend_pid()", "lasting"))


with Client() as client:
    connection.cursor().execute("create table mails (id serial)")
    client.create_queue("q")
    client.enqueue_many("q", [1, 2, 3])
    assert Worker(client, {"q": handle}, concurrency=1).run(until_idle=True).acked == 3
    assert len(sessions) == 1

    client.enqueue_many("q", [4, 5])
    with transaction.atomic():
        drain(client, {"q": handle}, reraise=True)
        assert value("select count(*) from mails") == 5
        transaction.set_rollback(True)
    assert value("select count(*) from mails") == 3
