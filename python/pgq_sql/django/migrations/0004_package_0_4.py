"""The schema of package 0.4."""

from django.db import migrations, models

from pgq_sql.django import _migrating


class Migration(_migrating.Migration):
    """Runs the SQL of release 0004, and records the model of the dashboard's permissions."""

    dependencies = (("pgq_sql", "0003_package_0_3"),)
    operations = (
        migrations.CreateModel(
            "Job",
            [("id", models.BigIntegerField(primary_key=True, serialize=False))],
            options={
                "managed": False,
                "default_permissions": ("view", "change"),
                "base_manager_name": "objects",
            },
        ),
    )
