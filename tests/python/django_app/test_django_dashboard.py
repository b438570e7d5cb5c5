"""The dashboard in a project's URLs. The cases run under `manage.py test`, in one process."""

from pathlib import Path

import pytest

from support.integrations.django_project import Project

SETTINGS = """
    INSTALLED_APPS += [f"django.contrib.{name}" for name in ("auth", "contenttypes", "sessions")]
    MIDDLEWARE = [
        "django.contrib.sessions.middleware.SessionMiddleware",
        "django.middleware.common.CommonMiddleware",
        "django.middleware.csrf.CsrfViewMiddleware",
        "django.contrib.auth.middleware.AuthenticationMiddleware",
    ]
    INSTALLED_APPS += ["django.contrib.admin"]
    SILENCED_SYSTEM_CHECKS += ["admin.E403", "admin.E406", "admin.E409"]  # it renders no page
    ROOT_URLCONF = "cases"
    DATABASES["default"]["ATOMIC_REQUESTS"] = True
    PGQ = {"SCHEMA": "queues"}
"""


@pytest.mark.lab
def test_the_dashboard_in_a_test_database(tmp_path, server):
    with server.database() as name:
        run_cases(Project(tmp_path, server.dsn(name)))  # the administrator may create databases


def run_cases(project):
    project.write("settings.py", SETTINGS)
    project.write("cases.py", Path(__file__).with_name("dashboard_cases.py").read_text())
    done = project.manage("test", "cases", "--noinput")
    assert "Ran 0 tests" not in done.stderr


def test_the_urls_name_the_missing_extra(project):
    hidden = "import sys; sys.modules['starlette'] = None; import pgq_sql.django.urls"
    assert "pip install 'pgq_sql[web]'" in project.script(hidden, status=1).stderr
