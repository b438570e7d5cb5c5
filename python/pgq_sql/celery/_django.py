"""What differs in a Django project. Other applications never import Django through this module."""

import asyncio
import os
import sys
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context
from typing import Any

from .. import InvalidState
from ..tasks import Task, TaskJob, Tasks

_APP = "pgq_sql.django"


def installed_tasks() -> Tasks | None:
    """Return the project's tasks, if its settings install the app."""
    if "django.conf" not in sys.modules:
        return None
    from django.conf import ENVIRONMENT_VARIABLE, settings

    has_settings = settings.configured or ENVIRONMENT_VARIABLE in os.environ
    if not (has_settings and any(app.startswith(_APP) for app in settings.INSTALLED_APPS)):
        return None
    from ..django import tasks

    return tasks


def owns(tasks: Tasks) -> bool:
    """Return whether these are the tasks of the Django app."""
    return tasks is getattr(sys.modules.get(_APP), "tasks", None)


def is_lazy_string(value: object) -> bool:
    """Return whether a value comes from a function such as `gettext_lazy`."""
    return isinstance(value, getattr(sys.modules.get("django.utils.functional"), "Promise", ()))


def on_commit(function: Callable[[], object]) -> None:
    """Call a function after the default database's commit."""
    from django.db import transaction

    transaction.on_commit(function)


def enqueue(
    task: Task[..., Any, Any], args: Sequence[object], kwargs: Mapping[str, object]
) -> TaskJob[Any]:
    """Enqueue on Django's connection, except in a coroutine, where Django forbids its use."""
    from django.conf import settings
    from django.db import connections
    from django.utils import timezone, translation

    from ..django import _tenants

    if not _in_coroutine():
        return task.enqueue(*args, **kwargs)
    if _tenants.are_used():
        raise InvalidState(
            "a coroutine cannot enqueue this task directly, because its tenant is unknown there",
            hint="Write await sync_to_async(task.delay)(...).",
        )

    # A copied context does not provide these in another thread. asgiref's bridges would, but a
    # plain function in a running event loop can use neither of them.
    language = translation.get_language()
    zone = timezone.get_current_timezone() if settings.TIME_ZONE else None

    def enqueue_alone() -> TaskJob[Any]:
        try:
            with translation.override(language), timezone.override(zone):
                return task.using(autocommit=True).enqueue(*args, **kwargs)
        finally:
            connections.close_all()  # those of this thread

    # Eager mode runs the job during the enqueue, and its use of the ORM needs a thread too.
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(copy_context().run, enqueue_alone).result()


def _in_coroutine() -> bool:
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True
