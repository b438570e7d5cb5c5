"""Django's ADMINS get a mail when a retry with oversized arguments makes a job dead."""

import os

import django
from django.conf import settings
from django.core import mail
from psycopg.conninfo import conninfo_to_dict

options = conninfo_to_dict(os.environ["PGQ_DSN"])
database = {"ENGINE": "django.db.backends.postgresql", "NAME": options.pop("dbname")}
settings.configure(
    DATABASES={"default": {**database, "OPTIONS": options}},
    INSTALLED_APPS=["pgq_sql.django"],
    ADMINS=[("Admin", "admin@example.com")],
    EMAIL_BACKEND="django.core.mail.backends.locmem.EmailBackend",
    SECRET_KEY="test",
)
django.setup()

from pgq_sql.celery import shared_task  # noqa: E402
from pgq_sql.django import client, tasks  # noqa: E402


@shared_task(bind=True)
def collect(self, text):
    raise self.retry(args=["x" * 100_000], countdown=0)


client.create_queue("default", max_payload=2000, max_attempts=1)
handle = collect.delay("")
tasks.worker().run(until_idle=True)
assert handle.state == "FAILURE", handle.state
# The first mail creates the outbox. A worker sends none if the outbox already exists.
assert len(getattr(mail, "outbox", [])) == 1, "no mail was sent"
