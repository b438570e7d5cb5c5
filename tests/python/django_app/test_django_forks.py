"""A call on import opens Django's connection, which the server's processes must not share."""

import pytest

from support.client.forks import needs_fork

SCRIPT = """
import ctypes, os, time

from django.core.signals import request_started
from django.db import connection, transaction
from pgq_sql.django import client

def session():
    with connection.cursor() as cursor:
        cursor.execute("select backend_start from pg_stat_activity where pid = pg_backend_pid()")
        return cursor.fetchone()[0].timestamp()

def view():
    request_started.send(None)
    with transaction.atomic():
        client.enqueue("q")

client.create_queue("q")
while connection.pool and connection.pool.get_stats()["pool_available"] < 3:
    time.sleep(0.01)
before = session()
for fork in os.fork, ctypes.PyDLL(None).fork:
    for first_use in view, lambda: client.enqueue("q"):
        time.sleep(0.05)  # the pool's threads must not be waiting for the GIL
        forked_at = time.time()
        if (pid := fork()) == 0:
            first_use()
            os._exit(session() < forked_at)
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
    assert project.script(SCRIPT).stdout == "4\n"


TRANSACTIONS = """
import ctypes, os

from django.db import connection, transaction
from pgq_sql.django import client

client.create_queue("q")
before = connection.connection.info.backend_pid
if os.fork() == 0:
    with transaction.atomic():
        client.enqueue("q", "committed")
    os._exit(connection.connection.info.backend_pid == before)
assert os.wait()[1] == 0
for fork in os.fork, ctypes.PyDLL(None).fork:
    if fork() == 0:
        transaction.set_autocommit(False)
        client.enqueue("q", "rolled back")
        transaction.rollback()
        os._exit(0)
    assert os.wait()[1] == 0
print(*[job.payload for job in client.list_jobs()])
"""


@needs_fork
def test_a_childs_first_call_stays_in_its_transaction(project):
    assert project.script(TRANSACTIONS).stdout == "committed\n"
