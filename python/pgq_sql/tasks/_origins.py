"""Tells a declaration that runs again, after a reload or in a notebook, from a duplicate."""

from __future__ import annotations

import sys
from typing import NamedTuple


class Origin(NamedTuple):
    """The function that a declaration refers to, and the import of its module."""

    module: str
    name: str
    spec: object
    """Each reload gives a module a new `__spec__`."""

    def repeats(self, earlier: Origin | None) -> bool:
        """Return whether this is a later run of the earlier declaration, which may be edited."""
        if earlier is None or (self.module, self.name) != (earlier.module, earlier.name):
            return False
        if self.module == "__main__" and not hasattr(sys.modules["__main__"], "__file__"):
            # A notebook has no imports to compare. Lambdas and closures share their names.
            return "<" not in self.name
        return self.spec is not earlier.spec


def origin_in(module: str, name: str = "") -> Origin:
    """Return the origin of a declaration that is being made for this module and qualified name."""
    return Origin(module, name, getattr(sys.modules.get(module), "__spec__", None))
