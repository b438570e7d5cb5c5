"""Handles the absence of a program that a test needs, such as Node.js or Go."""

import os

import pytest


def require(found, remedy):
    """Skip a test whose toolchain is missing. In CI, fail it."""
    if not found:
        (pytest.fail if os.getenv("PGQ_TEST_EXAMPLES") == "required" else pytest.skip)(remedy)
