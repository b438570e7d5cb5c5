"""Celery's signals are not supported. Importing one names its replacement."""

from functools import partial

from ._unsupported import reject_import

__getattr__ = partial(reject_import, feature="signals")
