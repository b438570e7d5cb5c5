"""The schema of package 0.1."""

from pgq_sql.django import _migrating


class Migration(_migrating.Migration):
    """Runs the SQL of release 0001."""

    initial = True
