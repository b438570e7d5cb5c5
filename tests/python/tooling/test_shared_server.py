"""A test marked `alone` excludes the other tests from a shared server."""

from support.shared_server import LOCK, SharedServer

TESTS = """
import psycopg, pytest

def others_may_start():
    with psycopg.connect({dsn!r}) as conn:
        return conn.execute(
            "select pg_try_advisory_xact_lock_shared({lock}), pg_try_advisory_xact_lock({lock})"
        ).fetchone()

def test_ordinary():
    assert others_may_start() == (True, False)

@pytest.mark.alone
def test_alone():
    assert others_may_start() == (False, False)
"""

pytest_plugins = ["pytester"]


def test_the_marker_selects_the_lock(pytester, empty_database):
    pytester.makepyfile(TESTS.format(dsn=empty_database, lock=LOCK))
    options = ("-o", "markers=alone", "-p", "no:django")
    result = pytester.runpytest_inprocess(*options, plugins=[SharedServer(empty_database)])
    result.assert_outcomes(passed=2)
