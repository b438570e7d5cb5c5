"""Copies objects to a child process, including the closures that `pickle` rejects.

A copied closure uses the child's own module as its globals. Libraries such as cloudpickle copy
those too, so the closure would not share them with the module's other functions.
"""

from __future__ import annotations

import dis
import io
import marshal
import pickle
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import WRAPPER_ASSIGNMENTS, cached_property, partial
from importlib import import_module
from types import CellType, CodeType, FunctionType, ModuleType
from typing import Any

# Annotations are left out: they are not needed for a call, and may be impossible to evaluate.
_FUNCTION_STATE = (
    *(name for name in WRAPPER_ASSIGNMENTS if not name.startswith(("__annot", "__type"))),
    *("__defaults__", "__kwdefaults__", "__dict__"),
)


class Loader:
    """A picklable function that returns the result of the first alternative that works.

    Only the child can find out which one that is, because it lacks the names that are assigned
    under `if __name__ == "__main__"`. Every call returns the same object.
    """

    def __init__(self) -> None:
        self.alternatives: list[Callable[[], object]] = []

    def __call__(self) -> Any:
        return self._value

    @cached_property
    def _value(self) -> object:
        errors = []
        for load in self.alternatives:
            try:
                return load()
            except Exception as error:
                errors.append(error)
        raise errors[0]


def plain_copy(value: object) -> Callable[[], object] | None:
    """Return a function that unpickles the value, or None if it cannot be pickled."""
    with suppress(Exception):
        return partial(pickle.loads, pickle.dumps(value))
    return None


def copy_with_closures(
    value: object, part: Callable[[object], Loader | None]
) -> Callable[[], object] | None:
    """Like `plain_copy`, but use the loader that `part` returns for an object within the value."""
    with suppress(Exception):
        file = io.BytesIO()
        pickler = _Pickler(file, value, part)
        pickler.dump(value)
        return partial(_unpickle, file.getvalue(), pickler.loaders)
    return None


class _Pickler(pickle.Pickler):
    def __init__(
        self, file: io.BytesIO, root: object, part: Callable[[object], Loader | None]
    ) -> None:
        super().__init__(file)
        self._root, self._part = root, part
        self.loaders: list[Loader] = []

    def persistent_id(self, value: object) -> int | None:
        if value is self._root or (loader := self._part(value)) is None:
            return None
        self.loaders.append(loader)
        return len(self.loaders) - 1

    def reducer_override(self, value: Any) -> Any:
        # Contents are set after an object exists, because a closure may refer to itself.
        if type(value) is FunctionType and not plain_copy(value):
            module = value.__globals__["__name__"]
            if vars(sys.modules[module]) is not value.__globals__:
                raise pickle.PicklingError("the function's globals are not those of a module")
            names = sorted(value.__globals__.keys() & _global_names(value.__code__))
            arguments = (marshal.dumps(value.__code__), module, names, value.__closure__)
            state = {name: getattr(value, name) for name in _FUNCTION_STATE}
            return _function, arguments, state, None, None, _set_attributes
        if type(value) is CellType:
            with suppress(ValueError):  # the variable is unbound
                state = {"cell_contents": value.cell_contents}
                return _cell, (), state, None, None, _set_attributes
            return _cell, ()
        if type(value) is ModuleType:
            return import_module, (value.__name__,)
        return NotImplemented


def _global_names(code: CodeType) -> Iterator[str]:
    for instruction in dis.get_instructions(code):
        if instruction.opname == "LOAD_GLOBAL":
            yield instruction.argval
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _global_names(constant)


# These run in the child.


def _unpickle(data: bytes, loaders: Sequence[Loader]) -> object:
    class Unpickler(pickle.Unpickler):
        def persistent_load(self, index: int) -> object:
            return loaders[index]()

    return Unpickler(io.BytesIO(data)).load()


def _function(
    code: bytes, module: str, names: Sequence[str], cells: tuple[CellType, ...] | None
) -> FunctionType:
    namespace = vars(import_module(module))
    # A missing name would otherwise fail each job that reaches it.
    if missing := [name for name in names if name not in namespace]:
        raise NameError(f"name {missing[0]!r} is not defined when {module} is imported")
    return FunctionType(marshal.loads(code), namespace, closure=cells)  # noqa: S302


def _cell() -> CellType:
    return CellType()


def _set_attributes(value: object, state: Mapping[str, object]) -> None:
    for name, one in state.items():
        setattr(value, name, one)
