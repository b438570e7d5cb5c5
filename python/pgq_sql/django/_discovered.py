"""The project's tasks, all discovered. A worker and each of its children import this module."""

from . import tasks
from ._discovery import discover

__all__ = ["tasks"]

discover()
