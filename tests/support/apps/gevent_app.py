"""Uses the client under gevent. The arguments are `before` or `after`, and a scenario's name.

The first argument says whether gevent patches before or after the imports and the creation of the
client. If it patches after them, psycopg blocks the process while it waits for the server.
"""

# ruff: noqa: E402

import os
import sys
import time

import gevent
from gevent import monkey


def blocking_sleep(seconds):
    raise AssertionError("the original time.sleep would block every greenlet")


patched, scenario = sys.argv[1:]
time.sleep = blocking_sleep
if patched == "before":
    monkey.patch_all()

import socket
from contextlib import contextmanager, suppress
from datetime import timedelta

import psycopg
from psycopg_pool import ConnectionPool

from pgq_sql import Client, WaitTimeout

DSN = os.environ["PGQ_DSN"]
client = Client(DSN)
client.create_queue("q", keep_done=timedelta(hours=1))
pool = ConnectionPool(DSN, min_size=2, open=False)
pool_client = Client(pool)
if patched == "after":
    monkey.patch_all()


@contextmanager
def locked_queues():
    """Make every call wait. Yields a function that returns when that many calls are waiting."""

    def wait_for_calls(count):
        query = "select from pg_locks where pg_backend_pid() = any (pg_blocking_pids(pid))"
        while conn.execute(f"{query} and not granted").rowcount < count:
            gevent.sleep(0.01)

    with psycopg.connect(DSN) as conn:
        conn.execute("lock pgq_sql.queue")
        yield wait_for_calls


def enqueue_at_once(client, connections):
    """Two of the calls must wait for a connection."""
    with locked_queues() as wait_for_calls:
        calls = [gevent.spawn(client.enqueue, "q", number) for number in range(connections + 2)]
        wait_for_calls(connections)
    for number, call in enumerate(calls):
        assert client.get_job(call.get().job_id).payload == number


def own_connections():
    enqueue_at_once(client, 8)


def callers_pool():
    with pool:
        enqueue_at_once(pool_client, 2)


def export():
    with locked_queues() as wait_for_calls:
        lines = gevent.spawn(list, client.export_jobs())
        wait_for_calls(1)
    assert lines.get()


def killed_call():
    with locked_queues() as wait_for_calls:
        call = gevent.spawn(client.enqueue, "q", "killed")
        wait_for_calls(1)
        call.kill()
    assert client.get_job(client.enqueue("q", "next").job_id).payload == "next"


def connect():
    def refuse():
        with server:
            server.accept()[0].close()

    server = socket.create_server(("127.0.0.1", 0))
    refusal = gevent.spawn(refuse)
    with suppress(psycopg.OperationalError):
        Client(f"host=127.0.0.1 port={server.getsockname()[1]} connect_timeout=30").check()
    assert refusal.successful()


def wait():
    with suppress(WaitTimeout):
        client.wait(client.enqueue("q", 1).job_id, timeout=0.5)


def inside_transactions():
    """A switch to another greenlet would let that one block the process on the advisory lock."""

    def request():
        with psycopg.connect(DSN) as conn, Client(DSN) as own:
            conn.execute("set lock_timeout = '5 s'")
            conn.execute("select pg_advisory_xact_lock(1)")
            own.enqueue("q")

    gevent.joinall([gevent.spawn(request) for _ in range(2)], raise_error=True)


def more_calls_than_connections():
    calls = [gevent.spawn(client.enqueue, "q", number) for number in range(20)]
    for number, call in enumerate(calls):
        assert client.get_job(call.get().job_id).payload == number


def ended_session():
    """The check of an idle connection must also work with gevent's `poll`."""
    with psycopg.connect(DSN) as conn:
        assert conn.execute(
            "select pg_terminate_backend(pid, 30000) from pg_stat_activity"
            " where datname = current_database() and usename = user and pid <> pg_backend_pid()"
        ).fetchall()
    client.enqueue("q", 1)


with client:
    globals()[scenario]()
