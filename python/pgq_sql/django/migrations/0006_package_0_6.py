"""The schema of package 0.6."""

from pgq_sql.django import _migrating


class Migration(_migrating.Migration):
    """Runs the SQL of release 0006."""

    dependencies = (("pgq_sql", "0005_package_0_5"),)
