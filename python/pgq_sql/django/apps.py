"""Connects the app to `migrate` and to the system checks."""

from __future__ import annotations

from django.apps import AppConfig
from django.db.models.signals import pre_migrate

from . import _migrating


class PgqConfig(AppConfig):
    """The configuration that `"pgq_sql.django"` in INSTALLED_APPS selects."""

    name = "pgq_sql.django"
    label = _migrating.LABEL
    verbose_name = "Job queue"

    def ready(self) -> None:
        """Register the signal receivers and the checks."""
        pre_migrate.connect(_migrating.combine_steps, sender=self)
