"""Finds the project's tasks."""

from __future__ import annotations

import re
from importlib import import_module
from pathlib import Path
from traceback import walk_tb

from django.apps import AppConfig, apps
from django.conf import settings
from django.utils.module_loading import import_string, module_has_submodule

from . import _settings

_OUR_TASKS = re.compile(
    r"\b(pgq_sql|django[._]tasks)\b|from django import .*\btasks\b|\btasks\.(task|schedule)\("
)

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
        except (Exception, SystemExit) as error:
            if not _is_foreign(app, error):
                raise
            skipped[name] = f"{type(error).__name__}: {error}"


def import_views() -> None:
    """Import the URLconf. A task may be defined anywhere, but views import those that they enqueue.

    The system checks import it too. A worker that skips them must find the same tasks.
    """
    if urls := getattr(settings, "ROOT_URLCONF", None):
        import_module(urls)


def _is_foreign(app: AppConfig, error: BaseException) -> bool:
    """Return whether an app's `tasks`, which failed to import, is meant for another queue.

    Neither its source nor that of the project's modules in the traceback may refer to our tasks.
    An app of the project must also have failed for lack of a whole package, such as Celery.
    """
    from ..worker._internal import is_library

    lacks_package = isinstance(error, ModuleNotFoundError) and "." not in (error.name or ".")
    if not (lacks_package or is_library(app.path)):
        return False
    package = Path(app.path, "tasks")
    files = {package.with_suffix(".py"), *package.rglob("*.py")}
    for frame, _ in walk_tb(error.__traceback__):
        file = frame.f_code.co_filename
        if file != __file__ and (file.startswith(app.path) or not is_library(file)):
            files.add(Path(file))
    sources = (one.read_text(errors="replace") for one in files if one.is_file())
    return not any(map(_OUR_TASKS.search, sources))
