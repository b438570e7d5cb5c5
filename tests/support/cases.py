"""Parameters for costly tests, of which CI runs some cases and the lab the others."""

from itertools import product

import pytest


def lab(*values):
    """Return a case that only the lab runs."""
    return pytest.param(*values, marks=pytest.mark.lab)


def each_of(values, *, in_ci):
    """Return a case for each value. Those that `in_ci` does not list run in the lab."""
    assert set(in_ci) <= set(values)
    return [value if value in in_ci else lab(value) for value in values]


def each_pair(first, second, *, in_ci):
    """Like `each_of`, for all combinations of two parameters."""
    pairs = list(product(first, second))
    assert set(in_ci) <= set(pairs)
    return [pair if pair in in_ci else lab(*pair) for pair in pairs]
