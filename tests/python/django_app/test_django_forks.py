"""A call on import opens Django's connection, which the server's processes must not share."""

import pytest

from support.client.forks import needs_fork

pytestmark = pytest.mark.fresh

SCRIPT = """
import ctypes, os, time

import psycopg
from asgiref.sync import async_to_sync
from django.core.signals import request_started
from django.db import connection, transaction
from pgq_sql.django import async_client, client

def session():
    with connection.cursor() as cursor:
        cursor.execute("select backend_start from pg_stat_activity where pid = pg_backend_pid()")
        return cursor.fetchone()[0].timestamp()

def view():
    request_started.send(None)
    with transaction.atomic():
        client.enqueue("q")
    return session()

def call():
    return session_of(client.enqueue("q").job_id)

def async_call():
    return session_of(async_to_sync(async_client.enqueue)("q").job_id)

def session_of(job_id):
    with psycopg.connect(**connection.get_connection_params()) as own:
        [(started_at,)] = own.execute("select at from starts where id = %s", [job_id])
    return started_at.timestamp()

client.create_queue("q")
connection.cursor().execute('''
    create table starts (id bigint, at timestamptz);
    create function note_start() returns trigger language plpgsql as $$ begin
      insert into public.starts
      select new.id, backend_start from pg_stat_activity where pid = pg_backend_pid();
      return new;
    end $$;
    create trigger note_start after insert on pgq_sql.job
    for each row execute function note_start()''')
while connection.pool and connection.pool.get_stats()["pool_available"] < 3:
    time.sleep(0.01)
before = session()
for fork in os.fork, ctypes.PyDLL(None).fork:
    for first_use in view, call, async_call:
        time.sleep(0.05)  # the pool's threads must not be waiting for the GIL
        forked_at = time.time()
        if (pid := fork()) == 0:
            os._exit(first_use() < forked_at)
        assert os.waitpid(pid, 0)[1] == 0, (fork, first_use)
assert session() == before
if connection.pool:
    connection.pool.check()
    assert not connection.pool.get_stats().get("connections_lost")
    connection.close_pool()
print(len(client.list_jobs()))
"""


@needs_fork
@pytest.mark.parametrize("setting", [{"CONN_MAX_AGE": 600}, {"OPTIONS": {"pool": True}}], ids=str)
def test_each_process_has_its_own_session(project, setting):
    project.write("settings.py", f"DATABASES['default'] |= {setting}\n")
    assert project.script(SCRIPT).stdout == "6\n"


TRANSACTIONS = """
import ctypes, os

from asgiref.sync import async_to_sync
from django.db import connection, transaction
from pgq_sql.django import async_client, client

client.create_queue("q")
if os.fork() == 0:
    with transaction.atomic():
        client.enqueue("q", "committed")
    os._exit(0)
assert os.wait()[1] == 0
for fork in os.fork, ctypes.PyDLL(None).fork:
    if fork() == 0:
        transaction.set_autocommit(False)
        client.enqueue("q", "rolled back")
        transaction.rollback()
        os._exit(0)
    assert os.wait()[1] == 0
if os.fork() == 0:
    connection.cursor().execute("begin")
    client.enqueue("q", "rolled back")
    async_to_sync(async_client.enqueue)("q", "rolled back")
    connection.cursor().execute("rollback")
    os._exit(0)
assert os.wait()[1] == 0
print(*[job.payload for job in client.list_jobs()])
"""


@needs_fork
def test_a_childs_first_call_stays_in_its_transaction(project):
    done = project.script(TRANSACTIONS)
    assert done.stdout == "committed\n"
    assert done.stderr.count("has inherited Django's connection") == 4


SESSION_STATE = """
import os

from django.db import connection
from pgq_sql.django import client

client.create_queue("q")
connection.cursor().execute("set application_name = 'set by the parent'")
if os.fork() == 0:
    with connection.chunked_cursor() as cursor:  # as QuerySet.iterator() does
        cursor.execute("select generate_series(1, 3)")
        while rows := cursor.fetchmany(1):
            client.enqueue("q", rows[0][0])
    with connection.cursor() as cursor:
        cursor.execute("show application_name")
        print(*cursor.fetchone(), flush=True)
    os._exit(0)
assert os.wait()[1] == 0
print(*[job.payload for job in client.list_jobs()])
"""


@needs_fork
@pytest.mark.parametrize("setting", [{}, {"OPTIONS": {"pool": True}}], ids=str)
def test_a_child_without_requests_keeps_the_session(project, setting):
    project.write("settings.py", f"DATABASES['default'] |= {setting}\n")
    done = project.script(SESSION_STATE)
    assert done.stdout == "set by the parent\n1 2 3\n"
    assert done.stderr.count("has inherited Django's connection") == 1


TENANT = """
import os

from django.core.signals import request_started
from django.db import connection

connection.cursor().execute("create schema acme")
connection.set_schema("acme")
connection.cursor().close()  # sets the search path
if os.fork() == 0:
    request_started.send(None)
    with connection.cursor() as cursor:
        cursor.execute("select current_schema")
        print(*cursor.fetchone(), flush=True)
    os._exit(0)
os.wait()
"""


@needs_fork
def test_the_new_session_has_the_tenants_search_path(project):
    project.write(
        "settings.py",
        "DATABASES['default'] |= {'ENGINE': 'django_tenants.postgresql_backend'}\n"
        "DATABASES['default']['CONN_MAX_AGE'] = 600\n"
        "INSTALLED_APPS = ['django.contrib.contenttypes', 'pgq_sql.django']\n"
        "TENANT_LIMIT_SET_CALLS = True\n",
    )
    assert project.script(TENANT).stdout == "acme\n"
