"""Fixtures of the race tests."""

import pytest


@pytest.fixture
def stage(opened):
    """The module's `Stage`, reset to one empty queue "q" that retries without delay."""
    return opened.fresh("create_queue('q', keep_done => '0', retry_delay => '0')")
