"""Finds the project's tasks."""

from django.conf import settings
from django.utils.module_loading import autodiscover_modules, import_string


def discover() -> None:
    """Import the backends in `TASKS`, and the `tasks` module of every installed app.

    Tasks register themselves when they are imported. Django must be set up.
    """
    for entry in getattr(settings, "TASKS", {}).values():
        import_string(entry["BACKEND"])
    autodiscover_modules("tasks")
