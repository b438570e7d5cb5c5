"""The private attributes of the client and of psycopg are each used in one place."""

import ast
from pathlib import Path

from psycopg_pool import ConnectionPool

import pgq_sql
from pgq_sql import Client

PACKAGE = Path(pgq_sql.__file__).parent


def users(*owners):
    """Return the files that use a private attribute of an owner on an object other than self."""
    names = {name for owner in owners for name in dir(owner) if name[0] == "_" != name[1]}
    names.discard("_closed")  # the package's own objects have it too
    return {
        path.relative_to(PACKAGE).as_posix()
        for path in PACKAGE.rglob("*.py")
        for node in ast.walk(ast.parse(path.read_text()))
        if isinstance(node, ast.Attribute) and node.attr in names
        if ast.unparse(node.value) not in ("self", "super()")
    }


def test_only_the_client_package_uses_those_of_the_client():
    assert {path.partition("/")[0] for path in users(Client(""))} == {"client"}


def test_one_module_uses_those_of_psycopg(conn):
    pool = ConnectionPool(open=False)
    assert users(conn, conn.cursor(), pool) == {"_db/_psycopg_private.py"}
