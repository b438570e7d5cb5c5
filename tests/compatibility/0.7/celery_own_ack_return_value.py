"""Middleware gets the stored form of a Celery task's result, also after the task's own ack."""

from pgq_sql import Client
from pgq_sql.celery import App
from pgq_sql.tasks import Tasks, current_job
from pgq_sql.testing import drain

returned = []


def recording(handler):
    def run(job):
        returned.append(result := handler(job))
        return result

    return run


client = Client()
tasks = Tasks(client, middleware=[recording])


@App(tasks).task
def store():
    with current_job().transaction():
        pass


tasks.create_queues()
store.delay()
drain(client, tasks)
assert returned == [{"result": None}], returned
