"""The schema of package 0.9."""

from pgq_sql.django import _migrating


class Migration(_migrating.Migration):
    """Runs the SQL of release 0009."""

    dependencies = (("pgq_sql", "0008_package_0_8"),)
