"""The schema of package 0.8."""

from pgq_sql.django import _migrating


class Migration(_migrating.Migration):
    """Runs the SQL of release 0008."""

    dependencies = (("pgq_sql", "0007_package_0_7"),)
