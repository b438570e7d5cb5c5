"""The schema of package 0.2."""

from pgq_sql.django import _migrating


class Migration(_migrating.Migration):
    """Runs the SQL of release 0002."""

    dependencies = (("pgq_sql", "0001_initial"),)
