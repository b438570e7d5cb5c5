"""The schema of package 0.4."""

from pgq_sql.django import _migrating


class Migration(_migrating.Migration):
    """Runs the SQL of release 0004."""

    dependencies = (("pgq_sql", "0003_package_0_3"),)
