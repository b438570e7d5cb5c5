"""Describes a worker's client and handlers so that a child process can load them."""

from __future__ import annotations

import sys
from collections import ChainMap, UserDict, defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property, partial
from importlib import import_module
from operator import attrgetter
from types import FunctionType, MappingProxyType, ModuleType
from typing import Any

from ...client import AsyncClient, Client
from ...client._internal import database_of
from ...errors import InvalidArgument
from .._application import Application, HasApplication, Rebuildable
from .._host._django_setup import django_is_ready, import_application, set_up_django
from .._job._consumers import BatchConsumer, Consumer
from ._pickling import Loader, copy_with_closures, plain_copy

HINT = (
    "Define the handlers and the client at module level, and run the worker under"
    ' `if __name__ == "__main__"`.'
)
CHANGED_FILES_HINT = (
    "The application's files may have changed since the worker started, because an earlier child"
    " could load them. Restart the worker, and deploy each release to a directory of its own."
)


def loader_for(application: Application) -> Callable[[], Application]:
    """Return a picklable function that returns an equivalent application in another process."""
    loaders = _Loaders(application)
    consumers = {
        queue: loaders.require(one, f"the handler for queue {queue}")
        for queue, one in application.consumers.items()
    }
    client = loaders.require(application.client, "the client")
    return partial(_load, application.references, django_is_ready(), client, consumers)


class _Loaders:
    """Finds the ways in which a child may get each object of an application."""

    def __init__(self, application: Application) -> None:
        self._application = application
        self._queues = list(application.consumers)
        # Each entry holds its object, so that the id is not reused.
        self._known: dict[int, tuple[object, Loader]] = {}

    def require(self, value: object, name: str) -> Loader:
        if id(value) not in self._known:
            # Register the loader first, because the object may refer to itself.
            loader = Loader()
            self._known[id(value)] = value, loader
            loader.alternatives += filter(None, self._alternatives(value))
        _, loader = self._known[id(value)]
        if not loader.alternatives:
            raise InvalidArgument(
                f"{name} cannot be pickled or imported by a child process", hint=HINT
            )
        return loader

    def _alternatives(self, value: Any) -> Iterator[Callable[[], object] | None]:
        if plain := plain_copy(value):
            yield plain
            return
        if issubclass(type(value), Client | AsyncClient):
            # The module's own client may have been created with other settings.
            yield self._result_of(_client_recipe(value))
            yield from self._imports(value)
            return
        if issubclass(type(value), Rebuildable):
            is_async = isinstance(self._application.client, AsyncClient)
            yield self._result_of(value._recipe(is_async))
        yield from self._imports(value)
        yield copy_with_closures(value, self._part)

    def _result_of(self, recipe: Callable[[], object]) -> Callable[[], object] | None:
        copy = copy_with_closures(recipe, self._part)
        return None if copy is None else partial(_call_result, copy)

    def _part(self, value: object) -> Loader | None:
        """Return a loader for a part of a copied object, or None to copy the part as well."""
        if issubclass(type(value), Client | AsyncClient) or (
            id(value) in self._modules and not plain_copy(value) and any(self._places(value))
        ):
            return self.require(value, type(value).__name__)
        return None

    def _imports(self, value: object) -> Iterator[Callable[[], object]]:
        for path, key in self._places(value):
            origin = getattr(_handler_of(value), "__module__", None)
            yield partial(_import, origin, path, self._queues, key, _kind(value))

    def _places(self, value: object) -> Iterator[tuple[str, str]]:
        """Yield the path and the key of each place where a module has this object."""
        for source in self._modules.get(id(value), ()):
            for path, root in self._roots(source):
                members = _members(root, self._queues)
                yield from ((path, key) for key, member in members.items() if member is value)

    @cached_property
    def _modules(self) -> Mapping[int, list[str]]:
        """The references and modules that have each object, by its id.

        An index of the complete paths would add several megabytes to the worker.
        """
        found = defaultdict(list)
        for source in (*self._application.references, *sys.modules.copy()):
            members = (_members(root, self._queues) for _, root in self._roots(source))
            for identity in {id(member) for one in members for member in one.values()}:
                found[identity].append(source)
        return found

    def _roots(self, source: str) -> Iterator[tuple[str, object]]:
        """Yield the path and the object of a reference, or those of each name in a module."""
        if source in self._application.references:
            yield source, _resolve(source)
        elif issubclass(type(module := sys.modules.get(source)), ModuleType):
            # vars() would load a lazily imported module.
            for name, root in object.__getattribute__(module, "__dict__").copy().items():
                yield f"{source}:{name}", root


def _client_recipe(client: Any) -> Callable[[], object]:
    database = database_of(client)
    kind: Callable[..., object] = type(client)
    return partial(
        kind,
        conninfo=database.resolved_target,
        schema=database.schema,
        dumps=database.dumps,
        loads=database.loads,
    )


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


def _resolve(path: str) -> object:
    module, _, names = path.partition(":")
    return attrgetter(names)(import_module(module))


def _handler_of(value: Any) -> Any:
    return value.handler if issubclass(type(value), Consumer | BatchConsumer) else value


def _kind(value: object) -> str:
    """Name an object's code or type, which is the same in each process."""
    one = _handler_of(value)
    return one.__code__.co_qualname if type(one) is FunctionType else type(one).__qualname__


# These run in the child.


def _load(
    references: Sequence[str], uses_django: bool, client: Loader, consumers: Mapping[str, Loader]
) -> Application:
    # These modules may set up logging and the like, even if they do not define the handlers.
    for path in references:
        import_application(path.partition(":")[0])
    if uses_django:
        set_up_django()
    return Application(client(), {queue: load() for queue, load in consumers.items()})


def _import(origin: str | None, path: str, queues: Collection[str], key: str, kind: str) -> object:
    if origin:
        import_module(origin)  # it may add the handler to another module's mapping
    value = _members(_resolve(path), queues)[key]
    if _kind(value) != kind:
        raise LookupError(f"{path} has another value after an import")
    return value


def _call_result(load: Callable[[], Any]) -> object:
    return load()()
