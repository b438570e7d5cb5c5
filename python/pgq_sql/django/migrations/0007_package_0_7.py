"""The schema of package 0.7."""

from pgq_sql.django import _migrating


class Migration(_migrating.Migration):
    """Runs the SQL of release 0007."""

    dependencies = (("pgq_sql", "0006_package_0_6"),)
