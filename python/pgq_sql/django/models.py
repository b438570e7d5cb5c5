"""The model that the dashboard's permissions and its link in the admin refer to.

The queue's own tables have no models. Django sends `post_migrate` only for apps with this module.
"""

from __future__ import annotations

from django.db import models


class Job(models.Model):
    """Has no table and no rows."""

    id = models.BigIntegerField(primary_key=True)

    class Meta:
        """`auto_created` hides the model from migrations, `dumpdata` and the shell.

        It also gets no content type by itself, which would change the ids in a project's fixtures.
        """

        managed = False
        auto_created = True

    def __str__(self) -> str:
        return f"job {self.id}"
