"""A worker runs on the application's pool, and a configured `application_name` is kept."""

import os

import psycopg
from psycopg.rows import dict_row
from psycopg_pool import ConnectionPool

from pgq_sql import Client, Worker


class Connection(psycopg.Connection):
    pass


def configure(conn):
    conn.row_factory = dict_row
    conn.cursor_factory = psycopg.ClientCursor
    conn.isolation_level = psycopg.IsolationLevel.READ_COMMITTED
    conn.execute("set search_path = shop")
    conn.commit()


NAMES = "select distinct application_name from pg_stat_activity where datname = current_database()"
seen = []


def handle(job):
    with job.transaction() as conn:
        seen.append(conn.execute("show search_path").fetchone())
        seen.append(conn.execute(f"{NAMES} and usename = current_user").fetchall())


os.environ["PGAPPNAME"] = "pgq_sql"
with (
    ConnectionPool(
        os.environ["PGQ_DSN"], min_size=1, configure=configure, connection_class=Connection
    ) as pool,
    Client(pool) as client,
):
    client.create_queue("q")
    client.enqueue("q", {})
    assert Worker(client, {"q": handle}).run(until_idle=True).acked == 1

assert seen == [{"search_path": "shop"}, [{"application_name": "pgq_sql"}]], seen
