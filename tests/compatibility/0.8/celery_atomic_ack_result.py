"""In a Celery task, `atomic_ack` stores the function's return value as the job's result."""

import os

import django
from django.conf import settings
from psycopg.conninfo import conninfo_to_dict

from pgq_sql.celery import shared_task
from pgq_sql.django import atomic_ack, client, tasks

options = conninfo_to_dict(os.environ["PGQ_DSN"])
database = {"ENGINE": "django.db.backends.postgresql", "NAME": options.pop("dbname")}
settings.configure(
    INSTALLED_APPS=["pgq_sql.django"], DATABASES={"default": database | {"OPTIONS": options}}
)
django.setup()


@shared_task(name="bill")
@atomic_ack
def bill(total):
    return {"total": total} if total else None


client.create_queue("default")
handles = bill.delay(42), bill.delay(0)
jobs = client.list_jobs(queue="default")
tasks.worker().run(until_idle=True)
assert [client.wait(job.job_id) for job in jobs] == [{"total": 42}, None]
assert [handle.get(0) for handle in handles] == [{"total": 42}, None]
