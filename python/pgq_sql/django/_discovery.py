"""Finds the project's tasks."""

from importlib import import_module

from django.conf import settings
from django.utils.module_loading import autodiscover_modules, import_string


def discover() -> None:
    """Import the backends in `TASKS`, and the `tasks` module of every installed app.

    Tasks register themselves when they are imported. Django must be set up.
    """
    for entry in getattr(settings, "TASKS", {}).values():
        import_string(entry["BACKEND"])
    autodiscover_modules("tasks")


def import_views() -> None:
    """Import the URLconf. A task may be defined anywhere, but views import those that they enqueue.

    The system checks import it too. A worker that skips them must find the same tasks.
    """
    if urls := getattr(settings, "ROOT_URLCONF", None):
        import_module(urls)
