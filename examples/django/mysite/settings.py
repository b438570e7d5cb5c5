"""Settings for development. libpq's variables, such as PGHOST and PGUSER, select the server."""

import os
from datetime import timedelta

import django

DEBUG = True
SECRET_KEY = "for development only"  # noqa: S105
ROOT_URLCONF = "mysite.urls"
STATIC_URL = "static/"
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
EMAIL_BACKEND = "django.core.mail.backends.console.EmailBackend"

DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": os.environ.get("PGDATABASE", "shop"),
    }
}

INSTALLED_APPS = [
    "django.contrib.admin",
    "django.contrib.auth",
    "django.contrib.contenttypes",
    "django.contrib.messages",
    "django.contrib.sessions",
    "django.contrib.staticfiles",
    "pgq_sql.django",
    "shop",
]
if django.VERSION < (6,):
    INSTALLED_APPS += ["django_tasks"]  # the backport of django.tasks

TASKS = {"default": {"BACKEND": "pgq_sql.django.backend.PgqBackend", "OPTIONS": {"RETRY": True}}}

# A task of django.tasks has no timeout, so its queue has a limit.
PGQ = {"QUEUES": {"default": {"max_run_time": timedelta(minutes=5)}}}

# The remaining settings are those that the admin and its login page need.
MIDDLEWARE = [
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.middleware.common.CommonMiddleware",
    "django.middleware.csrf.CsrfViewMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
    "django.contrib.messages.middleware.MessageMiddleware",
]
TEMPLATES = [
    {
        "BACKEND": "django.template.backends.django.DjangoTemplates",
        "APP_DIRS": True,
        "OPTIONS": {
            "context_processors": [
                "django.template.context_processors.request",
                "django.contrib.auth.context_processors.auth",
                "django.contrib.messages.context_processors.messages",
            ]
        },
    }
]
