"""A Django project in one file."""

import os

from django.conf import settings
from django.core.management import execute_from_command_line
from psycopg.conninfo import conninfo_to_dict

given = {key.upper(): value for key, value in conninfo_to_dict(os.environ.pop("PGQ_DSN")).items()}
database = {"ENGINE": "django.db.backends.postgresql", "NAME": given.pop("DBNAME"), **given}
settings.configure(DATABASES={"default": database}, INSTALLED_APPS=["pgq_sql.django"])
execute_from_command_line()
