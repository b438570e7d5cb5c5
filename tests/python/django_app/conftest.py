"""Django's settings are global, so these tests run each project in a process of its own."""

import pytest

from support.integrations.django_project import Project


@pytest.fixture
def project(tmp_path, database):
    """A project whose database has the schema."""
    return Project(tmp_path, database)
