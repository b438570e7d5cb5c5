"""Finds the project's tasks."""

from __future__ import annotations

import re
from importlib import import_module
from importlib.util import find_spec
from traceback import walk_tb

from django.apps import AppConfig, apps
from django.conf import settings
from django.utils.module_loading import import_string, module_has_submodule

from . import _settings

_TASK_PACKAGES = re.compile(r"\b(pgq_sql|django[._]tasks)\b|from django import .*\btasks\b")

skipped: dict[str, str] = {}
"""The error of each `tasks` module that is meant for another queue and cannot be imported."""


def discover() -> None:
    """Import the backends in `TASKS`, and `TASK_MODULES` or the `tasks` module of every app.

    Tasks register themselves when they are imported. Django must be set up.
    """
    for entry in getattr(settings, "TASKS", {}).values():
        import_string(entry["BACKEND"])
    if (names := _settings.current().task_modules) is not None:
        for name in names:
            import_module(name)
        return
    for app in apps.get_app_configs():
        name = f"{app.name}.tasks"
        if name in skipped or not module_has_submodule(app.module, "tasks"):
            continue
        try:
            import_module(name)
        except Exception as error:
            if not _is_foreign(app, name, error):
                raise
            skipped[name] = f"{type(error).__name__}: {error}"


def import_views() -> None:
    """Import the URLconf. A task may be defined anywhere, but views import those that they enqueue.

    The system checks import it too. A worker that skips them must find the same tasks.
    """
    if urls := getattr(settings, "ROOT_URLCONF", None):
        import_module(urls)


def _is_foreign(app: AppConfig, name: str, error: Exception) -> bool:
    """Return whether a module that failed to import shows no sign of having tasks for this queue.

    An app of the project must also have failed for lack of a whole package, such as Celery.
    """
    from ..worker._internal import is_library

    lacks_package = isinstance(error, ModuleNotFoundError) and "." not in (error.name or ".")
    if not (lacks_package or is_library(app.path)):
        return False
    for frame, _ in walk_tb(error.__traceback__):
        # The module may have imported the registry or a task from another module.
        if f"{frame.f_globals.get('__name__')}.".startswith(f"{name}.") and any(
            _TASK_PACKAGES.match(str(type(one).__module__)) for one in frame.f_globals.values()
        ):
            return False
    return not _TASK_PACKAGES.search(_source(name))


def _source(name: str) -> str:
    loader = getattr(find_spec(name), "loader", None)
    return getattr(loader, "get_source", lambda _: None)(name) or ""
