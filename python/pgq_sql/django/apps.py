"""Connects the app to `migrate` and to the system checks."""

from __future__ import annotations

from django.apps import AppConfig
from django.core import checks
from django.db.models.signals import post_migrate, pre_migrate

from . import _checks, _dashboard_checks, _first_migrate, _migrating, _permissions, _queues


class PgqConfig(AppConfig):
    """The configuration that `"pgq_sql.django"` in INSTALLED_APPS selects."""

    name = "pgq_sql.django"
    label = _migrating.LABEL
    verbose_name = "Job queue"

    def ready(self) -> None:
        """Register the signal receivers and the checks."""
        pre_migrate.connect(_migrating.combine_steps, sender=self)
        pre_migrate.connect(_first_migrate.begin, sender=self)
        post_migrate.connect(_first_migrate.end, sender=self)
        post_migrate.connect(_migrating.catch_up, sender=self)
        post_migrate.connect(_queues.apply_declarations, sender=self)
        post_migrate.connect(_permissions.create, sender=self)
        checks.register(_checks.check_configuration, self.label)
        checks.register(_checks.check_environment, self.label)
        checks.register(_dashboard_checks.check_urls, self.label)
        checks.register(_checks.check_database, checks.Tags.database)
