"""The Python reference covers every public name."""

from __future__ import annotations

import importlib
import inspect
import re
from types import FunctionType

import griffe
import pytest

import pgq_sql
from build_python_reference import FOLDER
from pgq_sql._sql_interface._catalog import FUNCTIONS
from public_names import MODULES, public

TEXT = "".join((FOLDER / f"{name}.md").read_text() for name in ("client", "workers", "types"))
TITLES = re.findall(r"^#{1,3} (.*)$", TEXT, re.MULTILINE)


def test_the_reference_has_every_name() -> None:
    for name, value in public(pgq_sql).items():
        if (
            isinstance(value, type)
            and issubclass(value, pgq_sql.PgqError)
            and value is not pgq_sql.PgqError
        ):
            assert f"\n| {name} | " in TEXT, "run make reference"
        elif value is not pgq_sql.PgqError:
            assert name in TITLES, "run make reference"
    for module in MODULES:
        section = (FOLDER / f"{module.partition('.')[2].replace('.', '-')}.md").read_text()
        exports = "".join(re.findall(r"^The module exports .*", section, re.MULTILINE))
        for name in public(importlib.import_module(module)):
            assert f"\n## {name}\n" in section or f"`{name}`" in exports, f"{module}.{name}"


def test_the_reference_has_every_method_of_the_clients() -> None:
    methods = [name for name, _ in inspect.getmembers(pgq_sql.Client, inspect.isfunction)]
    assert {name for name in methods if not name.startswith("_")} <= set(TITLES), (
        "run make reference"
    )
    assert {"enqueue", "claim", "create_queue", "get_job", "close"} <= set(methods)


@pytest.mark.parametrize("module", ["pgq_sql", *MODULES])
def test_every_name_has_a_docstring(module: str) -> None:
    silent = []
    for name, value in public(importlib.import_module(module)).items():
        members = vars(value) if isinstance(value, type) else {}
        silent += [] if (value.__doc__ or "").strip() else [name]
        silent += [
            f"{name}.{member}"
            for member, one in members.items()
            if isinstance(one, property | FunctionType)
            if not member.startswith("_") and not inspect.getdoc(getattr(value, member))
        ]
    assert silent == [], "give each of these a docstring"


@pytest.mark.parametrize("client", [pgq_sql.Client, pgq_sql.AsyncClient])
@pytest.mark.parametrize(
    "name", ["create_queue", "enqueue", "claim", "ack", "retry", "dead_letter", "sweep", "schedule"]
)
def test_the_core_calls_explain_every_argument(client, name):
    method = getattr(client, name)
    _text, arguments = griffe.Docstring(method.__doc__).parse("google", warnings=False)
    explained = {one.name: " ".join(one.description.split()) for one in arguments.value}

    assert ["self", *explained] == list(inspect.signature(method).parameters)
    for argument, text in explained.items():
        assert text.endswith(".")
        # The page describes `conn` once, for all methods.
        assert argument == "conn" or f"\n* `{argument}`: {text}\n" in TEXT, "run make reference"


def test_the_methods_link_to_their_sql_functions():
    links = re.findall(r"SQL function: \[`(\w+)`\]\((.*)#\1\)", TEXT)

    assert {name for name, _ in links} == set(FUNCTIONS) & set(dir(pgq_sql.Client))
    for name, page in links:
        assert f"# {name}\n" in (FOLDER / page).read_text()
