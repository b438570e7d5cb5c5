"""Writes a small Django project with one app, `shop`, and runs commands in it."""

import os
import subprocess
import sys
from textwrap import dedent

from psycopg.conninfo import conninfo_to_dict

from support.commands.forked import run_module
from support.worker.resources import WAIT_TIMEOUT

TIMEOUT = 4 * WAIT_TIMEOUT

MANAGE = """
import os
import sys

from django.core.management import execute_from_command_line

if __name__ == "__main__":
    os.environ.setdefault("DJANGO_SETTINGS_MODULE", "settings")
    execute_from_command_line(sys.argv)
"""

SETTINGS = """
import django

SECRET_KEY = "test"
USE_TZ = True
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
INSTALLED_APPS = ["pgq_sql.django", "shop"] + ["django_tasks"] * (django.VERSION < (6,))
DATABASES = {{"default": {database!r}}}
SILENCED_SYSTEM_CHECKS = ["pgq_sql.W007"]  # other tests need psycopg2
"""


def database_settings(dsn):
    """Return the entry of DATABASES for a connection string."""
    parts = conninfo_to_dict(dsn)
    keys = {"NAME": "dbname"} | {key.upper(): key for key in ("host", "port", "user", "password")}
    found = {key: parts.get(name, "") for key, name in keys.items()}
    return {"ENGINE": "django.db.backends.postgresql", **found}


class Project:
    """A project in `folder` whose default database is `dsn`."""

    def __init__(self, folder, dsn):
        self.folder, self.dsn = folder, dsn
        self.write("manage.py", MANAGE)
        self.write("settings.py", SETTINGS.format(database=database_settings(dsn)))
        self.write("shop/__init__.py", "")

    def write(self, path, text):
        """Append text to a file, which is created if it is missing."""
        file = self.folder / path
        file.parent.mkdir(parents=True, exist_ok=True)
        with file.open("a", encoding="utf-8") as opened:
            opened.write(dedent(text))

    def clone_for_tests(self, template):
        """Make Django's test database a clone, so that `migrate` need not install the schema."""
        self.write(
            "settings.py", f'\nDATABASES["default"]["TEST"] = {{"TEMPLATE": {template!r}}}\n'
        )

    def python(self, *arguments, status=0, env=()):
        """Run a new interpreter in the project, check its exit status and return the process."""
        done = subprocess.run(
            [sys.executable, *arguments],
            cwd=self.folder,
            env=_environment(env),
            capture_output=True,
            text=True,
            timeout=TIMEOUT,
            check=False,
        )
        assert done.returncode == status, done.stdout + done.stderr
        return done

    def manage(self, *arguments, **options):
        """Run manage.py; see `run`."""
        return self.run(self.folder / "manage.py", *arguments, **options)

    def script(self, text, **options):
        """Run code after Django is set up; see `run`."""
        code = "import django; django.setup()\n" + dedent(text)
        return self.run("-c", code, env={"DJANGO_SETTINGS_MODULE": "settings"}, **options)

    def run(self, program, *arguments, status=0, env=()):
        """Like `python`, but the libraries are already imported, and no exit handler runs.

        `program` is a module, the `Path` of a script, or "-c".
        """
        code, out, err = run_module(
            program,
            arguments,
            text=None,
            cwd=self.folder,
            env=_environment(env),
            timeout=TIMEOUT,
        )
        assert code == status, out + err
        return subprocess.CompletedProcess([program, *arguments], code, out, err)


def _environment(extra):
    return {name: value for name, value in os.environ.items() if name != "PGQ_DSN"} | dict(extra)
