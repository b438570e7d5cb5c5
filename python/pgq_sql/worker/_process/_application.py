"""Describes a worker's client and handlers so that a child process can load them."""

from __future__ import annotations

import inspect
import pickle
import sys
from collections import ChainMap, UserDict
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass, fields
from functools import partial
from importlib import import_module
from types import MappingProxyType, ModuleType
from typing import Any, TypeAlias

from ...client import AsyncClient, Client
from ...client._internal import database_of
from ...errors import InvalidArgument
from .._handlers import _decorators
from .._handlers._consumers import AnyConsumer, BatchConsumer, Consumer

Loaders: TypeAlias = list[Callable[[], Any]]
"""Picklable alternatives for loading one object. Only the child can find out which of them work,
because it lacks the names that are assigned under `if __name__ == "__main__"`."""

HINT = (
    "Define the handlers and the client at module level, and run the worker under"
    ' `if __name__ == "__main__"`.'
)


@dataclass(frozen=True)
class Application:
    """The application's objects that a worker uses."""

    client: Client | AsyncClient
    consumers: Mapping[str, AnyConsumer]

    def loader(self) -> Callable[[], Application]:
        """Return a picklable function that returns an equivalent object in another process."""

        def require(value: object, name: str) -> Loaders:
            if loaders := _loaders(value, list(self.consumers)):
                return loaders
            raise InvalidArgument(
                f"{name} cannot be pickled or imported by a child process", hint=HINT
            )

        consumers = {
            queue: require(one, f"the handler for queue {queue}")
            for queue, one in self.consumers.items()
        }
        client = require(self.client, "the client")
        parts: dict[str, Loaders] = {
            "consumers": [partial(_construct, dict, consumers)],
            "client": client,
        }
        return partial(_construct, Application, parts)


def _loaders(value: object, queues: Collection[str]) -> Loaders:
    """Pickle the value, or else construct it from its parts or find it at module level."""
    with suppress(Exception):
        return [partial(pickle.loads, pickle.dumps(value))]
    found: Loaders = []
    factory, arguments = _parts(value)
    parts = {name: _loaders(part, queues) for name, part in arguments.items()}
    if parts and all(parts.values()):
        with suppress(Exception):
            pickle.dumps(factory)
            found.append(partial(_construct, factory, parts))
    for path, module in sys.modules.copy().items():
        if not issubclass(type(module), ModuleType):
            continue
        # vars() would load a lazily imported module.
        for name, root in object.__getattribute__(module, "__dict__").copy().items():
            for key, member in _members(root, queues).items():
                if member is value:
                    origin = getattr(value, "__module__", path)
                    found.append(partial(_import, origin, path, name, queues, key))
    return found


def _parts(value: object) -> tuple[Callable[..., object], dict[str, object]]:
    """Return the call that created one of this package's objects. Others have no arguments."""
    if isinstance(value, Consumer | BatchConsumer):
        return type(value), {field.name: getattr(value, field.name) for field in fields(value)}
    if isinstance(value, Client | AsyncClient):
        names = ("conninfo", "schema", "dumps", "loads")
        return type(value), {name: getattr(database_of(value), name) for name in names}
    if inspect.isfunction(value) and value.__globals__ is vars(_decorators):
        cells = inspect.getclosurevars(value).nonlocals
        arguments = {"handler": cells["call"], "make_context": cells["make_context"]}
        return _decorators.wrap_handler, arguments
    return type(value), {}


def _members(root: Any, queues: Collection[str]) -> dict[str, object]:
    """Return a module-level object, and its contents if it is a mapping or a worker."""
    found = {"": root}
    # isinstance() would evaluate a lazy proxy, such as Django's settings.
    if issubclass(type(root), HasApplication):
        found["client"] = root._application.client
        root = root._application.consumers
    if issubclass(type(root), (dict, MappingProxyType, UserDict, ChainMap)):
        with suppress(Exception):
            found |= {f"queue {queue}": root[queue] for queue in queues if queue in root}
    return found


class HasApplication:
    """The base class by which a module-level worker is recognized."""

    _application: Application


# These run in the child.


def _import(origin: str, module: str, name: str, queues: Collection[str], key: str) -> object:
    import_module(origin)  # it may add the handler to another module's mapping
    return _members(getattr(import_module(module), name), queues)[key]


def _construct(factory: Callable[..., Any], parts: Mapping[str, Loaders]) -> Any:
    return factory(**{name: _load(loaders) for name, loaders in parts.items()})


def _load(loaders: Loaders) -> object:
    errors = []
    for load in loaders:
        try:
            return load()
        except Exception as error:
            errors.append(error)
    raise errors[0]
