"""Describe the Python names, the exceptions and the command-line options of the package."""

from __future__ import annotations

import dis
import importlib
import inspect
import re
from collections.abc import Callable
from typing import Any, Literal, get_args, get_origin

import psycopg
import typer.main

import _pgq_sql_pytest
import pgq_sql
from pgq_sql import cli, errors, words
from public_names import MODULES, public

from .text import Entries, Interface

PROTOCOL_METHODS = {
    f"__{name}__" for name in ("aenter", "aexit", "call", "enter", "exit", "getitem", "iter", "len")
}


def describe_package() -> Interface:
    """Return the interface of the imported package, without type annotations and help texts."""
    commands = describe_command("pgq", typer.main.get_command(cli.app))
    return dict([*_sqlstates(), *_python(), *commands])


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
            yield f"python pgq_sql.words.{name}", [f"value {word}" for word in get_args(value)]
    yield "pytest", [f"fixture {name}" for name in dir(_pgq_sql_pytest) if name.startswith("pgq_")]


def describe_object(name: str, value: object) -> Entries:
    """Describe a function, or a class and its methods. Of other objects, only the name counts."""
    if not isinstance(value, type):
        yield f"python {name}", _signature(value) if inspect.isfunction(value) else []
        return
    own = [base for base in value.__mro__ if base.__module__.startswith("pgq_sql")]
    members = {member for base in own for member in _members(base)}
    methods = {member for member in members if inspect.isroutine(getattr(value, member, None))}
    constructor = inspect.getattr_static(value, "__init__")
    lines = _signature(constructor) if inspect.isfunction(constructor) else []
    lines += [f"attribute {member}" for member in sorted(members - methods)]
    lines += [
        f"subclass of {base.__name__}"
        for base in value.__mro__[1:-1]
        if base.__module__ == "builtins" or base.__name__ in pgq_sql.__all__
    ]
    if issubclass(value, errors.PgqError) and value.code:
        lines.append(f"sqlstate {value.code}")
    yield f"python {name}", lines
    for method in sorted(methods):
        yield f"python {name}.{method}", _signature(getattr(value, method))


def _members(cls: type) -> set[str]:
    names = {*vars(cls), *inspect.get_annotations(cls)}
    constructor = vars(cls).get("__init__")
    if inspect.isfunction(constructor):
        names |= {i.argval for i in dis.get_instructions(constructor) if i.opname == "STORE_ATTR"}
    return {name for name in names if not name.startswith("_") or name in PROTOCOL_METHODS}


def _signature(function: Callable[..., object]) -> list[str]:
    inner = inspect.unwrap(function)
    is_async = inspect.iscoroutinefunction(inner) or inspect.isasyncgenfunction(inner)
    lines = ["async def" if is_async else "def"]
    parameters = [p for p in inspect.signature(function).parameters.values() if p.name != "self"]
    for position, p in enumerate(parameters, 1):
        if p.name.startswith("_") and p.default is not p.empty:
            continue
        if p.kind in (p.VAR_POSITIONAL, p.VAR_KEYWORD):
            lines.append(p.kind.description)
        elif p.kind is p.KEYWORD_ONLY:
            lines.append(f"keyword {p.name} {_default(p.default, p.default is p.empty)}")
        else:
            name = "(positional only)" if p.kind is p.POSITIONAL_ONLY else p.name
            lines.append(f"argument {position} {name} {_default(p.default, p.default is p.empty)}")
    return lines


def describe_command(name: str, command: Any) -> Entries:
    """Describe a command and its subcommands."""
    lines = []
    position = 0
    for p in command.params:
        if p.param_type_name == "argument":
            position += 1
            labels = [f"argument {position}"]
        else:
            kind = "flag" if p.is_flag else "option"
            labels = [f"{kind} {spelling}" for spelling in (*p.opts, *p.secondary_opts)]
        for label in labels:
            lines.append(f"{label} {_default(p.default, p.required)}")
            if p.multiple or p.nargs == -1:
                lines.append(f"{label} repeats")
            if p.envvar:
                lines.append(f"{label} reads {p.envvar}")
    yield f"command {name}", lines
    for word, subcommand in sorted(getattr(command, "commands", {}).items()):
        yield from describe_command(f"{name} {word}", subcommand)


def _default(value: object, required: bool) -> str:
    return "(required)" if required else "= " + re.sub(r" at 0x\w+", "", repr(value))
