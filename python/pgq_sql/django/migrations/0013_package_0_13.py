"""The schema of package 0.13."""

from pgq_sql.django import _migrating


class Migration(_migrating.Migration):
    """Runs the SQL of release 0013."""

    dependencies = (("pgq_sql", "0012_package_0_12"),)
