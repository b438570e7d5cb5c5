"""Describe the SQLSTATEs, the Python names, the commands and the routes of the package."""

from __future__ import annotations

import dis
import importlib
import inspect
import re
from collections.abc import Callable
from typing import Any, Literal, get_args, get_origin

import psycopg
import typer.main
from starlette.routing import Route

import _pgq_sql_pytest
import pgq_sql
from pgq_sql import cli, errors, words
from pgq_sql.web._routes import ROUTES
from public_names import MODULES, public

from .text import REQUIRED, Entries, Interface

PROTOCOL_METHODS = {
    f"__{name}__" for name in ("aenter", "aexit", "call", "enter", "exit", "getitem", "iter", "len")
}


def describe_package() -> Interface:
    """Return the interface of the imported package, without type annotations and help texts."""
    commands = describe_command("pgq", typer.main.get_command(cli.app))
    return dict([*_sqlstates(), *_python(), *commands, *_routes()])


def _sqlstates() -> Entries:
    # 22000 represents its class, which is mapped as a whole.
    for code in sorted({*errors._BY_SQLSTATE, "22000"}):
        error = type("ServerError", (psycopg.Error,), {"sqlstate": code})()
        yield f"sqlstate {code}", [f"raises {type(errors.from_database(error)).__name__}"]


def _python() -> Entries:
    for module in ("pgq_sql", *MODULES):
        for name, value in sorted(public(importlib.import_module(module)).items()):
            yield from describe_object(f"{module}.{name}", value)
    for name, value in sorted(vars(words).items()):
        if get_origin(value) is Literal:
            yield f"python pgq_sql.words.{name}", list(map(str, get_args(value)))
    yield "pytest fixtures", [name for name in dir(_pgq_sql_pytest) if name.startswith("pgq_")]


def _routes() -> Entries:
    for route in ROUTES:
        if isinstance(route, Route):
            yield f"route {route.path}", sorted(set(route.methods or ()) - {"HEAD"})


def describe_object(name: str, value: object) -> Entries:
    """Describe a function, or a class and its methods. Of other objects, only the name counts."""
    if isinstance(value, type):
        yield from _describe_class(name, value)
    else:
        yield f"python {name}", _signature(value) if inspect.isfunction(value) else []


def _describe_class(name: str, value: type) -> Entries:
    bases = [
        base
        for base in value.__mro__[1:-1]
        if base.__module__ == "builtins" or base.__name__ in pgq_sql.__all__
    ]
    members = _describe_members(value)
    nearest = [base for base in bases if not any(base in one.__mro__[1:] for one in bases)]
    parts = [f"subclass of {base.__name__}" for base in nearest]
    if issubclass(value, errors.PgqError) and value.code:
        parts.append(f"sqlstate {value.code}")

    # One part replaces the members that another public class has in the same form.
    source, shared = _shared_members(value, bases)
    if shared:
        differing = [f"not {one}" for one in shared if members.get(one) != shared[one]]
        parts.append(", ".join([f"members of {source}", *differing]))
        members = {one: own for one, own in members.items() if shared.get(one) != own}

    constructor = members.pop("__init__", [])
    attributes = [f"attribute {member}" for member, signature in members.items() if not signature]
    yield f"python {name}", [*constructor, *attributes, *parts]
    yield from ((f"python {name}.{member}", found) for member, found in members.items() if found)


def _shared_members(cls: type, bases: list[type]) -> tuple[str, Interface]:
    """Return the name and the members of the public class that `cls` resembles, if any."""
    if cls is not pgq_sql.AsyncClient:
        return (bases[0].__name__, _describe_members(bases[0])) if bases else ("", {})
    shared = _describe_members(pgq_sql.Client)
    for member, signature in shared.items():
        if signature and not member.startswith("__"):
            shared[member] = ["async def", *signature[1:]]
    return "Client, asynchronous", shared


def _describe_members(cls: type) -> Interface:
    """Return the signature of the constructor and of each method, and [] for each attribute."""
    own = [base for base in cls.__mro__ if base.__module__.startswith("pgq_sql")]
    names = {member for base in own for member in _members(base)}
    if inspect.isfunction(inspect.getattr_static(cls, "__init__")):
        names.add("__init__")
    values = {name: getattr(cls, name, None) for name in sorted(names)}
    return {name: _signature(one) if inspect.isroutine(one) else [] for name, one in values.items()}


def _members(cls: type) -> set[str]:
    names = {*vars(cls), *inspect.get_annotations(cls)}
    constructor = vars(cls).get("__init__")
    if inspect.isfunction(constructor):
        names |= {i.argval for i in dis.get_instructions(constructor) if i.opname == "STORE_ATTR"}
    return {name for name in names if not name.startswith("_") or name in PROTOCOL_METHODS}


def _signature(function: Callable[..., object]) -> list[str]:
    inner = inspect.unwrap(function)
    is_async = inspect.iscoroutinefunction(inner) or inspect.isasyncgenfunction(inner)
    parts = ["async def" if is_async else "def"]
    parameters = [p for p in inspect.signature(function).parameters.values() if p.name != "self"]
    for position, p in enumerate(parameters, 1):
        if p.name.startswith("_") and p.default is not p.empty:
            continue
        if p.kind in (p.VAR_POSITIONAL, p.VAR_KEYWORD):
            parts.append(p.kind.description)
        elif p.kind is p.KEYWORD_ONLY:
            parts.append(p.name + _default(p.default, p.default is p.empty))
        else:
            name = "(positional only)" if p.kind is p.POSITIONAL_ONLY else p.name
            parts.append(f"{position} {name}{_default(p.default, p.default is p.empty)}")
    return parts


def describe_command(name: str, command: Any) -> Entries:
    """Describe a command and its subcommands."""
    parts = []
    position = 0
    for p in command.params:
        if p.param_type_name == "argument":
            position += 1
            labels = [f"argument {position}"]
        else:
            value = "" if p.is_flag else " VALUE"
            labels = [spelling + value for spelling in (*p.opts, *p.secondary_opts)]
        for label in labels:
            parts.append(label + _default(p.default, p.required))
            if p.multiple or p.nargs == -1:
                parts.append(f"{label} repeats")
            if p.envvar:
                parts.append(f"{label} reads {p.envvar}")
    yield f"command {name}", parts
    for word, subcommand in sorted(getattr(command, "commands", {}).items()):
        yield from describe_command(f"{name} {word}", subcommand)


def _default(value: object, required: bool) -> str:
    return REQUIRED if required else " = " + re.sub(r" at 0x\w+", "", repr(value))
