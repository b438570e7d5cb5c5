"""Calls a handler, and converts its result or exception into settlements."""

from ... import _old_pickles

_old_pickles.register(__name__)
