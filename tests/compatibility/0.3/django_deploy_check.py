"""The deployment check of the manual passes for projects that work."""

import os
import subprocess
import sys
from pathlib import Path

import django
from psycopg.conninfo import conninfo_to_dict

options = conninfo_to_dict(os.environ["PGQ_DSN"])
database = {"ENGINE": "django.db.backends.postgresql", "NAME": options.pop("dbname")}
api = "django.tasks" if django.VERSION >= (6,) else "django_tasks"
FILES = {
    "base.py": f"""
SECRET_KEY = "test"
INSTALLED_APPS = ["pgq_sql.django", "shop"]
DATABASES = {{"default": {database | {"OPTIONS": options}!r}}}
""",
    "shop/__init__.py": "",
    "shop/tasks.py": f"from {api} import task\n@task\ndef greet(): ...",
    "urls.py": """
from django.urls import include, path
urlpatterns = [path("jobs/", include("pgq_sql.django.urls"))]
""",
    "psycopg2.py": "",  # another library needs it
}
BACKEND = 'TASKS = {"default": {"BACKEND": "pgq_sql.django.backend.PgqBackend"}}\n'
PROJECTS = {
    "without_the_backport_app": BACKEND,
    "immediate_tasks": 'PGQ = {"DASHBOARD": {"READ_ONLY": True}}',
    "without_the_app": BACKEND
    + 'INSTALLED_APPS = ["shop"] + ["django_tasks"] * '
    + str(api == "django_tasks"),
    "worker_host": 'ROOT_URLCONF = "urls"\nMIDDLEWARE = ["only_on_the_site.Middleware"]',
    "on_sqlite": """
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}}
SILENCED_SYSTEM_CHECKS = ["pgq_sql.E002"]
""",
}


def manage(settings, *arguments):
    subprocess.run([sys.executable, "-m", "django", *arguments, "--settings", settings], check=True)


Path("shop").mkdir()
for name, text in FILES.items():
    Path(name).write_text(text)
for name, text in PROJECTS.items():
    Path(f"{name}.py").write_text(f"from base import *\n{text}")
manage("without_the_backport_app", "migrate")
for name in PROJECTS:
    manage(name, "check", "--database", "default", "--fail-level", "WARNING")
