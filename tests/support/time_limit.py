"""Extends the time limit of pytest-timeout to the clean-up after a failure.

A test that hangs often hangs again in a `finally` block or a fixture, which waits for the same
thread. pytest-timeout interrupts a test only once, and stops its timer at the first failure.
"""

import signal

import pytest

REPEAT = 60
"""The most seconds between further interruptions of a test that has exceeded its limit."""

_SETTINGS = pytest.StashKey()


@pytest.hookimpl(wrapper=True)
def pytest_timeout_set_timer(item, settings):
    result = yield
    item.stash[_SETTINGS] = settings
    if signal.getitimer(signal.ITIMER_REAL)[0]:  # otherwise the plugin uses a thread
        signal.setitimer(signal.ITIMER_REAL, settings.timeout, min(settings.timeout, REPEAT))
    return result


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_teardown(item):
    if settings := item.stash.get(_SETTINGS, None):
        item.ihook.pytest_timeout_cancel_timer(item=item)
        item.ihook.pytest_timeout_set_timer(item=item, settings=settings)
