"""Compares a list that a contributor keeps with the names that the code has."""


def assert_lists(place, listed, actual):
    """Fail with the edit that makes `place` list exactly the actual names."""
    __tracebackhide__ = True
    missing, extra = set(actual) - set(listed), set(listed) - set(actual)
    assert not missing, f"add {_names(missing)} to {place}"
    assert not extra, f"remove {_names(extra)} from {place}, or run `make sql` if the SQL is new"


def _names(names):
    return ", ".join(sorted(map(str, names)))
