"""Reads the entries of the `TASKS` setting."""

from __future__ import annotations

from datetime import timedelta
from typing import Any, cast

from django.core.exceptions import ImproperlyConfigured

from .._settings import is_our_backend
from ._api import BaseTaskBackend, task_backends

DEFAULTS: dict[str, Any] = {"RETRY": False, "KEEP_RESULTS": timedelta(days=7)}


class ConfiguredBackend(BaseTaskBackend):
    """A backend with checked `OPTIONS`."""

    def __init__(self, alias: str, params: dict[str, Any]) -> None:
        super().__init__(alias, params)
        setting = f"TASKS[{alias!r}]"
        if isinstance(params.get("QUEUES"), str):
            raise ImproperlyConfigured(f"{setting}: QUEUES must be a list of names, not str")
        if unknown := self.options.keys() - DEFAULTS.keys():
            raise ImproperlyConfigured(
                f"{setting}: OPTIONS has no key {min(unknown)!r}; use {', '.join(DEFAULTS)}"
            )
        options = DEFAULTS | dict(self.options)
        retry, keep = options["RETRY"], options["KEEP_RESULTS"]
        if not isinstance(retry, bool):
            raise ImproperlyConfigured(
                f"{setting}: RETRY must be True or False; the queue's max_attempts sets the limit"
            )
        if keep is not None and not (isinstance(keep, timedelta) and keep >= timedelta(0)):
            raise ImproperlyConfigured(
                f"{setting}: KEEP_RESULTS must be None or a timedelta that is not negative"
            )
        self.retry: bool = retry
        self.keep_results: timedelta | None = keep


def configured() -> dict[str, ConfiguredBackend]:
    """Return this package's backends in the current settings, by alias."""
    ours = [alias for alias, entry in task_backends.settings.items() if is_our_backend(entry)]
    return {alias: cast("ConfiguredBackend", task_backends[alias]) for alias in ours}
