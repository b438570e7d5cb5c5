"""The schema of package 0.10."""

from pgq_sql.django import _migrating


class Migration(_migrating.Migration):
    """Runs the SQL of release 0010."""

    dependencies = (("pgq_sql", "0009_package_0_9"),)
