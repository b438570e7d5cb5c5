"""Creates instances of a frozen dataclass at the cost of an ordinary one."""

from __future__ import annotations

from collections.abc import Callable
from copy import copy
from dataclasses import fields, make_dataclass
from functools import cache
from typing import Any


@cache
def constructor(frozen: type[Any]) -> Callable[..., Any]:
    """Return a faster equivalent of calling `frozen`, which must have slots.

    The `__init__` of a frozen dataclass calls `object.__setattr__` for each field, which is a tenth
    of a worker's time for a trivial job. This function fills a writable subclass instead, and then
    changes the class of the instance.
    """
    plain = make_dataclass("Plain", [(one.name, one.type, copy(one)) for one in fields(frozen)])
    plain_init = vars(plain)["__init__"]

    def init(self: Any, *arguments: object, **keywords: object) -> None:
        plain_init(self, *arguments, **keywords)
        self.__class__ = frozen

    writable = {"__setattr__": object.__setattr__, "__delattr__": object.__delattr__}
    return type(frozen.__name__, (frozen,), {"__slots__": (), "__init__": init, **writable})
