"""Fixtures of the schema tests."""

import pytest

from support.schema.injection import inject, no_catalog_checks


@pytest.fixture
def quick_doctor(conn):
    """Makes doctor skip its checks of the catalog."""
    inject(conn, no_catalog_checks)
