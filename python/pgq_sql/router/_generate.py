"""Generates the router's SQL from a shard's catalog and the declared routes.

A public function `f` selects shards and calls `_on_f(shard, skip_if_down, ...)`. That function
calls the PL/Proxy function `_proxy_f(shard, ...)` and translates its errors.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from importlib.resources import files
from itertools import count

from psycopg import sql

from .._sql_interface._options import UNLIMITED
from ..errors import VersionMismatch
from ._catalog import Catalog, Columns, Function, set_path
from ._routes import FUNCTIONS, VIEWS, Body, Local, Merge, One, Rejected

# Values travel as text, so both sides must write them in a format that every setting can read.
PORTABLE_FORMATS = {
    "timestamp with time zone": ("datestyle", "iso"),
    "interval": ("intervalstyle", "iso_8601"),
    "double precision": ("extra_float_digits", "3"),
}

# The router calls these functions on shards, but does not forward its clients' calls of them.
_INTERNAL_CALLS = {"set_remote_subscriptions"}


def generate(catalog: Catalog, schema: str) -> str:
    """Return the statements that install or upgrade a router. They need one transaction."""
    unknown = {function.name for function in catalog.functions} - FUNCTIONS.keys()
    unknown |= catalog.views.keys() - VIEWS.keys()
    if unknown:
        raise VersionMismatch(
            f"this package has no route for {', '.join(sorted(unknown))}",
            hint="Upgrade the package to the version that migrated the shard.",
        )
    definitions = "\n".join(_definitions(catalog, schema))
    access = _source("access").format(objects=",\n      ".join(_restricted(catalog)))
    return "\n".join((
        definitions,
        _open_to_public(re.findall(r"create (?:or replace )?function (\w+)", definitions + access)),
        access,
        "do $$ begin perform _share_all_patterns(); end $$;",
    ))  # fmt: skip


def _definitions(catalog: Catalog, schema: str) -> Iterator[str]:
    quoted = sql.Identifier(schema).as_string(None)
    yield "select pg_advisory_xact_lock(hashtext('pgq_sql router'));"
    yield "create extension if not exists plproxy schema pg_catalog;"
    yield f"create schema if not exists {quoted};"
    yield set_path(schema)
    yield from map(_source, ("tables", "connections", "routing", "limits", "shards", "topics"))
    for name, columns in catalog.types.items():
        create = f"create type {name} as ({_declare(columns)})"
        yield f"do $$ begin {create}; exception when duplicate_object then end $$;\n"
    for name, columns in catalog.views.items():
        result = f"table ({_declare(columns)})"
        rows = Function(name, "", result, [], columns, returns_set=True, read_only=True)
        yield _remote(rows, columns, f"{quoted}.{name}")
        yield f"create or replace view {name} as\n{_merge(rows, columns, VIEWS[name])};"
    for function in catalog.functions:
        row_type = function.result.removeprefix("SETOF ")
        columns = function.outputs or (catalog.views | catalog.types).get(row_type, [])
        if function.name in _INTERNAL_CALLS or not isinstance(FUNCTIONS[function.name], Rejected):
            received = list(map(_received, function.input_types, count(2)))
            if function.name == "publish":
                received[0] = _as_router(received[0])
            call = f"{quoted}.{function.name}({', '.join(received)})"
            yield _remote(function, columns, call)
        yield (
            f"create or replace function {function.name}({function.arguments})\n"
            f"returns {function.result}\nlanguage plpgsql\nset search_path from current\n"
            f"set jit = off\nas $$\n{_body(function, columns, catalog)}$$;\n"
        )


def _open_to_public(functions: list[str]) -> str:
    """Return the statement that lets every role call these functions, but not an application's.

    Functions run as their caller, who needs the private ones too. The shards check every call.
    """
    return _source("open").format(names=",".join(functions))


def _restricted(catalog: Catalog) -> Iterator[str]:
    """Return a VALUES row with the privilege and the capabilities of each routed object."""
    for name, capabilities in catalog.capabilities.items():
        if name in VIEWS:
            yield f"('select on {name}', array{capabilities})"
        elif isinstance(FUNCTIONS.get(name), One | Merge | Body):
            yield f"('execute on function {name}', array{capabilities})"


def _remote(function: Function, columns: Columns, source: str) -> str:
    """Return `_proxy_f` and `_on_f`. They return a scalar result as the column `value`."""
    if not columns:
        columns = [["value", function.result.removeprefix("SETOF ").replace("void", "text")]]
    names = ", ".join(name for name, _ in columns)
    query = f"select {_qualified(columns)} from {source} r ({names})"  # noqa: S608
    if formats := _formats([kind for _, kind in columns]):
        calls = ", ".join(f"set_config('{name}', '{value}', true)" for name, value in formats)
        query += f" where concat({calls}) is not null"
    sent_types = ["text" if kind.endswith("[]") else kind for kind in function.input_types]
    return _source("remote").format(
        name=function.name,
        types="".join(f", {kind}" for kind in function.input_types),
        sent_types="".join(f", {kind}" for kind in sent_types),
        columns=_declare(columns),
        settings="".join(f"\nset {key} = {value}" for key, value in _formats(function.input_types)),
        proxy=sql.quote(f"connect _conninfo($1); {query};"),
        arguments="".join(f", ${number}::{kind}" for number, kind in enumerate(sent_types, 3)),
        read_only=str(function.read_only).lower(),
        job_options=_job_options(function),
    )


def _job_options(function: Function) -> str:
    """Return the last JSON argument of `_on_f`, or a null. Options and trees are in that place."""
    numbers = [number for number, kind in enumerate(function.input_types, 3) if kind == "jsonb"]
    return f"${numbers[-1]}" if numbers else "null"


def _received(kind: str, number: int) -> str:
    """Return an argument of the shard's call. PL/Proxy adds a cast to each parameter."""
    if not kind.endswith("[]"):
        return f"${number}"
    # An array arrives as text, so that the shard's own array_nulls does not apply to it.
    return f"case when set_config('array_nulls', 'on', true) = 'on' then ${number}::{kind} end"


def _as_router(argument: str) -> str:
    """Identify the router to a shard, although its address may set another application_name."""
    return f"case when set_config('application_name', 'pgq-router', true) <> '' then {argument} end"


def _body(function: Function, columns: Columns, catalog: Catalog) -> str:
    name, arguments = function.name, _parameters(function)
    match FUNCTIONS[name]:
        case Body(file, queue, descending):
            return _source(f"bodies/{file}").format(
                name=name, arguments=arguments, queue=queue, descending=descending
            )
        case Rejected(hint):
            statement = (
                f"raise exception '{name}() cannot be called on a router'\n"
                f"    using errcode = '0A000', hint = {sql.quote(hint)}"
            )
        case Local():
            values = {
                "schema_version": catalog.release,
                "min_client_version": catalog.min_client,
                "shard_number": None,
                "unlimited": UNLIMITED,
            }
            statement = f"return {sql.quote(values[name])}"
        case One(shard):
            call = f"_on_{name}({shard}, false{arguments})"
            query = f"select {_qualified(columns) or 'r.value'} from {call} r"  # noqa: S608
            statement = _return(function, columns, query)
        case Merge() as route:
            statement = _return(function, columns, _merge(function, columns, route))
    return f"#variable_conflict use_variable\nbegin\n  {statement};\nend\n"


def _merge(function: Function, columns: Columns, route: Merge) -> str:
    selected = route.columns.replace("r.*", _qualified(columns))
    call = f"_on_{function.name}(s.number, s.optional{_parameters(function)})"
    source = f"_targets({route.queue}) s, {call} with ordinality r"
    return f"select {selected}\n  from {source} {route.clauses}".rstrip()  # noqa: S608


def _return(function: Function, columns: Columns, query: str) -> str:
    if function.returns_set:
        return f"return query {query}"
    if function.result == "void":
        return f"perform {query.removeprefix('select ')}"
    if function.outputs:
        return f"{query} into {', '.join(name for name, _ in columns)}"
    if columns:
        query = f"select row(q.*)::{function.result} from ({query}) q"  # noqa: S608
    return f"return ({query})"


def _formats(types: list[str]) -> list[tuple[str, str]]:
    return [each for kind, each in PORTABLE_FORMATS.items() if {kind, f"{kind}[]"} & set(types)]


def _parameters(function: Function) -> str:
    return "".join(f", ${index + 1}" for index in range(len(function.input_types)))


def _qualified(columns: Columns) -> str:
    return ", ".join(f"r.{name}" for name, _ in columns)


def _declare(columns: Columns) -> str:
    return ", ".join(map(" ".join, columns))


def _source(name: str) -> str:
    return (files("pgq_sql.router") / f"sql/{name}.sql").read_text(encoding="utf-8")
