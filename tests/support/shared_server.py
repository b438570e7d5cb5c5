"""A pytest plugin that runs no other test beside a test marked `alone`, if they share a server.

Separate databases do not isolate a test that counts pages or index entries. A transaction in any
database can keep dead rows from being removed. DDL in any database can make a session discard its
caches and read the catalogs again.
"""

from contextlib import contextmanager

import psycopg
import pytest

LOCK = 7_067_715
"""An arbitrary key of an advisory lock."""


@contextmanager
def server_lock(dsn, *, alone):
    """Hold an exclusive or shared lock against the other processes that connect to `dsn`."""
    function = "pg_advisory_lock" if alone else "pg_advisory_lock_shared"
    with psycopg.connect(dsn, autocommit=True, application_name="pgq-test-lock") as conn:
        conn.execute(f"select {function}({LOCK})")
        yield


class SharedServer:
    """Holds the lock during each test, including the setup and teardown of its fixtures."""

    def __init__(self, dsn):
        self.dsn = dsn

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item):
        with server_lock(self.dsn, alone=bool(item.get_closest_marker("alone"))):
            return (yield)
