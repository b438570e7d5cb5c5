"""Sets Django up for an application that does not do so itself, if DJANGO_SETTINGS_MODULE is set.

The application is imported first, because it may prepare the environment and then set Django up.
"""

from __future__ import annotations

import os
import sys
from importlib import import_module
from importlib.util import find_spec
from types import ModuleType

from .._runtime._log import log

SETTINGS_VARIABLE = "DJANGO_SETTINGS_MODULE"


def django_is_ready() -> bool:
    """Return whether Django is set up, without importing it."""
    return "django.apps" in sys.modules and bool(sys.modules["django.apps"].apps.ready)


def import_application(name: str) -> ModuleType:
    """Import a module. If it fails for lack of Django's apps, set Django up and import it again."""
    try:
        return import_module(name)
    except Exception as error:
        not_ready = getattr(sys.modules.get("django.core.exceptions"), "AppRegistryNotReady", ())
        if not (isinstance(error, not_ready) and _needs_setup()):
            raise
    import_module("django").setup()
    return import_module(name)


def set_up_django() -> None:
    """Set Django up if that is still needed."""
    try:
        if _needs_setup():
            import_module("django").setup()
    except Exception as error:
        if "pgq_sql.django" in sys.modules:
            raise
        # The variable may be meant for another program.
        log.warning("Django is not set up, because %s is unusable: %r", SETTINGS_VARIABLE, error)


def _needs_setup() -> bool:
    """Return whether the variable is set, Django is installed, and no set-up has begun."""
    if not (os.environ.get(SETTINGS_VARIABLE) and find_spec("django")):
        return False
    return not ("django.apps" in sys.modules and sys.modules["django.apps"].apps.loading)
