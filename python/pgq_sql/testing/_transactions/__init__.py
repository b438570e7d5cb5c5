"""The test's open transaction, in which the helpers read and run jobs."""

from ._base import Transaction, run_in
from ._find import async_find, find
from ._jobs import for_jobs

__all__ = ["Transaction", "async_find", "find", "for_jobs", "run_in"]
