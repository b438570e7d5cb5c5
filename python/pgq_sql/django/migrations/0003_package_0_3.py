"""The schema of package 0.3."""

from pgq_sql.django import _migrating


class Migration(_migrating.Migration):
    """Runs the SQL of release 0003."""

    dependencies = (("pgq_sql", "0002_package_0_2"),)
