"""The schema of package 0.5."""

from pgq_sql.django import _migrating


class Migration(_migrating.Migration):
    """Runs the SQL of release 0005."""

    dependencies = (("pgq_sql", "0004_package_0_4"),)
