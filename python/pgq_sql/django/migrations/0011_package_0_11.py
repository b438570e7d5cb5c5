"""The schema of package 0.11."""

from pgq_sql.django import _migrating


class Migration(_migrating.Migration):
    """Runs the SQL of release 0011."""

    dependencies = (("pgq_sql", "0010_package_0_10"),)
