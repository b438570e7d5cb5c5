"""Sets Django up before an application is imported, if DJANGO_SETTINGS_MODULE is set."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterator
from contextlib import suppress
from importlib import import_module
from importlib.machinery import PathFinder
from importlib.util import find_spec
from pathlib import Path
from types import ModuleType

from .._runtime._log import log

SETTINGS_VARIABLE = "DJANGO_SETTINGS_MODULE"

_OWN_SETUP = re.compile(
    rb"^[^#\n]*\b(django\.setup|settings\.configure|get_[aw]sgi_application)\(", re.MULTILINE
)


def django_is_ready() -> bool:
    """Return whether Django is set up, without importing it."""
    return "django.apps" in sys.modules and bool(sys.modules["django.apps"].apps.ready)


def import_application(name: str) -> ModuleType:
    """Import a module, which may import Django's models.

    Django is set up afterwards if the module may first have to prepare the environment or the path.
    That is the case if it sets Django up itself, or if the settings cannot be loaded yet.
    """
    if _needs_setup() and not any(map(_OWN_SETUP.search, _sources(name))):
        _set_up()
    module = import_module(name)
    set_up_django()
    return module


def set_up_django() -> None:
    """Set Django up if that is still needed. The application may work without it."""
    if _needs_setup() and (error := _set_up()):
        log.warning("Django is not set up, because %s is unusable: %r", SETTINGS_VARIABLE, error)


def _needs_setup() -> bool:
    is_named = bool(os.environ.get(SETTINGS_VARIABLE))
    return is_named and not django_is_ready() and find_spec("django") is not None


def _set_up() -> Exception | None:
    """Set Django up, or return the reason why the settings cannot be loaded."""
    try:
        import_module("django.conf").settings.INSTALLED_APPS  # noqa: B018
    except Exception as error:
        return error
    import_module("django").setup()
    return None


def _sources(name: str) -> Iterator[bytes]:
    """Yield the source of a module and of its packages, without importing them."""
    first, *others = name.split(".")
    with suppress(ImportError, OSError, ValueError):
        spec = find_spec(first)
        while spec:
            if spec.has_location and spec.origin:
                yield Path(spec.origin).read_bytes()
            folders = list(spec.submodule_search_locations or ())
            spec = PathFinder.find_spec(others.pop(0), folders) if others else None
