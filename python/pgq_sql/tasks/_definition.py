"""Reads and checks the functions that an application gives to `Tasks`."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, AbstractContextManager, suppress
from functools import partial
from types import SimpleNamespace, UnionType
from typing import Annotated, Any, Protocol, get_origin, get_type_hints

import psycopg

_RECEIVERS = ("self", "cls")


def signature(function: Callable[..., object]) -> inspect.Signature:
    """Return the signature, also if an annotation names something that is not defined yet."""
    if sys.version_info >= (3, 14):
        from annotationlib import Format

        return inspect.signature(function, annotation_format=Format.FORWARDREF)
    return inspect.signature(function)


def annotation_of(name: str, function: Callable[..., object], key: str, missing: object) -> Any:
    """Return the evaluated annotation of a parameter or of "return", or else `missing`."""
    code, found = _underlying(function), signature(function)
    with suppress(Exception):  # the fault may be in another annotation, which no job needs
        return get_type_hints(code, include_extras=True).get(key, missing)
    written = found.return_annotation if key == "return" else found.parameters[key].annotation
    holder = SimpleNamespace(__annotations__={} if written is found.empty else {key: written})
    variables = getattr(inspect.unwrap(code), "__globals__", {})
    try:
        return get_type_hints(holder, variables, include_extras=True).get(key, missing)
    except (NameError, AttributeError) as error:
        raise TypeError(
            f"task {name}: cannot resolve an annotation: {error}."
            " Define or import it at module level, not under TYPE_CHECKING"
        ) from error


def bound_keywords(function: Callable[..., object]) -> set[str]:
    """Return the parameters that a partial binds by keyword."""
    inner = inspect.unwrap(function, stop=lambda one: isinstance(one, partial))
    return {*inner.keywords, *bound_keywords(inner.func)} if isinstance(inner, partial) else set()


def qualified_name(function: Callable[..., object]) -> tuple[str, str]:
    """Return the module and the name of the code that a task runs."""
    code = _underlying(function)
    return getattr(code, "__module__", ""), getattr(code, "__qualname__", "")


def check_lifespan(lifespan: object) -> None:
    """Raise TypeError unless a call of `lifespan` may return a context manager."""
    if isinstance(lifespan, AbstractContextManager | AbstractAsyncContextManager):
        raise TypeError("lifespan must be a function; pass it without calling it")
    if not callable(lifespan):
        raise TypeError(f"lifespan must be a function, not {type(lifespan).__name__}")
    if inspect.isgeneratorfunction(lifespan):
        raise TypeError("lifespan must be decorated with @contextlib.contextmanager")
    if inspect.isasyncgenfunction(lifespan) or inspect.iscoroutinefunction(lifespan):
        raise TypeError(
            "lifespan must yield, and be decorated with @contextlib.asynccontextmanager"
        )


def check(name: str, function: Callable[..., object]) -> None:
    """Raise TypeError unless a worker can call the function with the arguments of a job."""
    if isinstance(function, classmethod):
        raise method_error(name)
    code = _underlying(function)
    if inspect.isgeneratorfunction(code) or inspect.isasyncgenfunction(code):
        raise TypeError(f"task {name} must not be a generator")
    for one in signature(function).parameters.values():
        if one.kind is one.POSITIONAL_ONLY:
            raise TypeError(
                f"task {name}: parameter {one.name} is positional-only; a job stores each"
                " argument by name, so remove the / from the signature"
            )
        if isinstance(one.default, getattr(sys.modules.get("fastapi.params"), "Depends", ())):
            # The task would use the marker as the value, and a marker is true, for example.
            raise TypeError(
                f"task {name}: a worker does not resolve Depends, the default of parameter"
                f" {one.name}. Create the resource in Tasks(lifespan=...), and get it from"
                " tasks.state()"
            )
    # An annotated `self` is an ordinary argument, such as a model.
    first = _first_parameter_in_class(function)
    if first and first.name in _RECEIVERS and first.annotation is first.empty:
        raise method_error(name)


def is_async_task(function: Callable[..., object]) -> bool:
    """Return whether the function is a coroutine function, perhaps below a decorator."""
    code = _underlying(function)
    return inspect.iscoroutinefunction(code) or inspect.iscoroutinefunction(inspect.unwrap(code))


def without_connection(name: str, function: Callable[..., object]) -> Callable[..., object]:
    """Return a function with the parameters that a job of a transactional task stores.

    Raises TypeError unless the first parameter can receive the connection.
    """
    kind = psycopg.AsyncConnection if is_async_task(function) else psycopg.Connection
    first = next(iter(signature(function).parameters.values()), None)
    if first is not None and first.kind in (first.POSITIONAL_ONLY, first.POSITIONAL_OR_KEYWORD):
        annotation: Any = Any
        with suppress(TypeError):  # it may be imported under TYPE_CHECKING
            annotation = annotation_of(name, function, first.name, Any)
        if _may_be(kind, annotation):
            return partial(function, None)
    raise TypeError(
        f"task {name} has transactional=True, so its first parameter must receive the connection,"
        f" as in conn: psycopg.{kind.__name__}"
    )


def _may_be(kind: type, annotation: Any) -> bool:
    """Return False if the annotation is a class of which `kind` is no subclass."""
    origin = get_origin(annotation) or annotation
    if origin in (Any, Annotated, UnionType) or not isinstance(origin, type):
        return True
    return Protocol in origin.__bases__ or issubclass(kind, origin)


def may_expect(function: Callable[..., object], instance: object) -> bool:
    """Return whether the instance's class defines the function, perhaps as a method."""
    if all(one.__qualname__ != _scope(function) for one in type(instance).__mro__):
        return False
    first = _first_parameter_in_class(function)
    return first is not None and (first.name in _RECEIVERS or first.annotation is first.empty)


def method_error(name: str) -> TypeError:
    """Return the error for a task whose first argument would take the place of its instance."""
    return TypeError(
        f"task {name} is a method, but a job cannot store its instance or class."
        " Use a function or a static method, or register a bound method:"
        " tasks.task(instance.method)"
    )


def _first_parameter_in_class(function: Callable[..., object]) -> inspect.Parameter | None:
    """Return the first positional parameter of an unbound function that a class body defines."""
    if inspect.ismethod(function) or isinstance(function, staticmethod | type):
        return None
    scope = _scope(function)
    if not scope or scope.endswith(">"):
        return None
    first = next(iter(signature(function).parameters.values()), None)
    return first if first and first.kind is first.POSITIONAL_OR_KEYWORD else None


def _scope(function: object) -> str:
    name: str = getattr(function, "__qualname__", "")
    return name.rpartition(".")[0]


def _underlying(function: Any) -> Any:
    """Return the function whose annotations describe a partial, a wrapper or a callable object."""
    if inspect.isfunction(function) or inspect.ismethod(function) or inspect.isclass(function):
        return function
    if isinstance(function, partial):
        return _underlying(function.func)
    if hasattr(function, "__wrapped__"):
        return _underlying(function.__wrapped__)
    call = inspect.getattr_static(type(function), "__call__", None)
    return call if inspect.isfunction(call) else function
