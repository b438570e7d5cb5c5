"""Logs, stored errors and traces show the module of an exception, so it must be public."""

from importlib import import_module
from pkgutil import resolve_name

import pytest

from public_names import MODULES, public

OF_DJANGO = [name for name in MODULES if name.startswith("pgq_sql.django")]


@pytest.mark.parametrize("module", sorted({"pgq_sql", "pgq_sql.worker", *MODULES} - {*OF_DJANGO}))
def test_a_public_exception_can_be_imported_from_a_public_path_that_it_reports(module):
    for value in public(import_module(module)).values():
        if isinstance(value, type) and issubclass(value, BaseException):
            assert "._" not in value.__module__, value
            assert resolve_name(f"{value.__module__}:{value.__qualname__}") is value
