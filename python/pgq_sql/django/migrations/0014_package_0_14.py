"""The schema of package 0.14."""

from pgq_sql.django import _migrating


class Migration(_migrating.Migration):
    """Runs the SQL of release 0014."""

    dependencies = (("pgq_sql", "0013_package_0_13"),)
