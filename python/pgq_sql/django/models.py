"""The model that carries the dashboard's permissions. The queue's own tables have no models."""

from __future__ import annotations

from django.db import models


class _NoRows(models.Manager["Job"]):
    """Keeps `dumpdata` and similar commands from reading a table that does not exist."""

    def get_queryset(self) -> models.QuerySet[Job]:
        return super().get_queryset().none()


class Job(models.Model):
    """Gives the app the permissions `view_job` and `change_job`, and an entry in the admin."""

    id = models.BigIntegerField(primary_key=True)
    objects = _NoRows()

    class Meta:
        """Django creates no table."""

        managed = False
        default_permissions = ("view", "change")
        base_manager_name = "objects"

    def __str__(self) -> str:
        return f"job {self.id}"
