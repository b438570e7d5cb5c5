"""`job.ack` on Django's connection commits at once outside `atomic`."""

SCRIPT = """
import threading
from datetime import timedelta

from django.db import connection
from pgq_sql import Worker
from pgq_sql.django import client
from pgq_sql.worker._core._leases import Leases

rejected, renew = threading.Event(), Leases._renew

def renew_and_tell(self, jobs, lock_timeout):
    renew(self, jobs, lock_timeout)
    if jobs[0]._claim.no_renewal_before:
        rejected.set()

def respond_late(execute, *arguments):
    result = execute(*arguments)
    print("rejected:", rejected.wait(30))
    return result

def handle(job):
    with connection.execute_wrapper(respond_late):
        job.ack(conn=connection)
    print("lost:", job.lost.is_set())

Leases._renew = renew_and_tell
client.create_queue("q")
client.enqueue("q")
worker = Worker(client, {"q": handle}, renew_interval=timedelta(milliseconds=50))
print("acked:", worker.run(until_idle=True).acked)
"""


def test_a_renewal_before_the_response_does_not_lose_the_job(project):
    printed = project.script(SCRIPT).stdout.splitlines()
    assert printed == ["rejected: True", "lost: False", "acked: 1"]
