"""The model that the dashboard's permissions and its link in the admin refer to.

The queue's own tables have no models. Django sends `post_migrate` only for apps with this module.
"""

from __future__ import annotations

from django.db import models


class _NoRows(models.Manager["Job"]):
    """Keeps generic code, such as the admin's, from querying the missing table."""

    def get_queryset(self) -> models.QuerySet[Job]:
        return super().get_queryset().none()


class Job(models.Model):
    """Has no table and no rows."""

    id = models.BigIntegerField(primary_key=True)
    objects = _NoRows()

    class Meta:
        """`auto_created` hides the model from migrations, `dumpdata` and the shell.

        It also gets no content type by itself, which would change the ids in a project's fixtures.
        """

        managed = False
        auto_created = True
        base_manager_name = "objects"

    def __str__(self) -> str:
        return f"job {self.id}"
