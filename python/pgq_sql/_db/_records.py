"""A form of call that depends on neither the driver nor `client_encoding`.

Arguments are sent as ASCII text and cast by the server. Each row is returned as a record in
PostgreSQL's binary format, with the name of its encoding. The record travels as hexadecimal text,
because pg8000 misreads a bytea if `bytea_output` is `escape`.
"""

from __future__ import annotations

import re
from base64 import b64encode
from binascii import a2b_hex
from collections.abc import Callable, Mapping, Sequence
from datetime import timedelta
from functools import cache, lru_cache, partial
from typing import Any

import psycopg
from psycopg import abc
from psycopg.adapt import AdaptersMap, PyFormat, Transformer
from psycopg.postgres import types
from psycopg.pq import Format

from ._arrays import interval_literal, with_literals
from ._conninfo import AnyConnection
from ._diagnostics import codec_of
from ._json import Loads
from ._loaders import loaders, text_loader

Texts = dict[str, str | None]

ARGUMENT_OR_PERCENT = re.compile(r"%(?:\((\w+)\)s|%)")

# record_send converts text to client_encoding. The columns before and after it change that setting
# and restore it, so neither the driver nor a pooler sees a change. OFFSET 0 makes the server
# evaluate the subquery's row first. The client decodes the text, because one job with a byte that
# the server cannot convert would fail every claim. Only the server has the mappings of EUC.
_AS_RECORDS = """\
select
  case when client <> wanted then pg_catalog.set_config('client_encoding', wanted, true) end,
  pg_catalog.encode(pg_catalog.record_send(r), 'hex'),
  case when client <> wanted then pg_catalog.set_config('client_encoding', client, true) end,
  pg_catalog.encode(pg_catalog.textsend(wanted), 'hex')
from (
  select r, pg_catalog.pg_client_encoding()::text as client,
    case when pg_catalog.starts_with(pg_catalog.getdatabaseencoding(), 'EUC') then 'UTF8'
      else pg_catalog.getdatabaseencoding()::text end as wanted
  from ({call}) r offset 0) s"""

ENCODING_QUERY = "select name from pg_catalog.current_setting('server_encoding') name"
"""Replaces `server_encoding` for a connection of any driver."""


def is_utf8(conn: AnyConnection) -> bool:
    """Whether both the server and the client encoding are UTF8, so that no text is converted."""
    status = conn.pgconn.parameter_status
    return status(b"server_encoding") == status(b"client_encoding") == b"UTF8"


def server_encoding(conn: AnyConnection) -> str:
    """Return the database's encoding, without a round trip."""
    return (conn.pgconn.parameter_status(b"server_encoding") or b"UTF8").decode()


def statement_codec(conn: AnyConnection) -> str:
    """Return the Python codec for the text of a statement."""
    # The schema's name may not be ASCII, which is psycopg's codec for SQL_ASCII.
    return "utf-8" if conn.info.encoding == "ascii" else conn.info.encoding


def as_records(statement: bytes, values: Mapping[str, object]) -> tuple[str, Texts]:
    """Rewrite a statement and its arguments. `Reader` reads the result."""
    statement, values = with_literals(statement, values)
    arguments = _texts(values)
    encoded = {
        name: b64encode(text.encode()).decode()
        for name, text in arguments.items()
        if text is not None and not text.isascii()
    }
    return _rewritten(statement, frozenset(encoded)), {**arguments, **encoded}


@lru_cache(maxsize=1024)
def _rewritten(statement: bytes, in_base64: frozenset[str]) -> str:
    def rewrite(found: re.Match[str]) -> str:
        argument = f"cast({found[0]} as text)" if found[1] else found[0]
        if found[1] in in_base64:
            # The result would otherwise take the collation "C" from the encoding's name. A COLLATE
            # clause would override the collation of a column, which a plain argument does not.
            converted = f"pg_catalog.convert_from(pg_catalog.decode({argument}, 'base64'), 'UTF8')"
            return f"pg_catalog.textin(pg_catalog.textout({converted}))"
        return argument

    call = ARGUMENT_OR_PERCENT.sub(rewrite, statement.decode())
    return _AS_RECORDS.format(call=call)


def _texts(values: Mapping[str, object]) -> Texts:
    """Return the arguments in PostgreSQL's text format."""
    transformer = Transformer()
    return {name: _text(transformer, value) for name, value in values.items()}


def _text(transformer: abc.Transformer, value: object) -> str | None:
    if isinstance(value, timedelta):
        return interval_literal(value)
    data = None if value is None else transformer.get_dumper(value, PyFormat.TEXT).dump(value)
    return None if data is None else bytes(data).decode()


class Reader:
    """Reads the result of a statement from `as_records`."""

    def __init__(self, loads: Loads) -> None:
        self._context_for = cache(partial(_Context, loads))

    def rows(self, fetched: Sequence[Any]) -> list[tuple[Any, ...]]:
        """Return the rows of the original statement."""
        return list(map(self.row_maker(), fetched))

    def row_maker(self, _cursor: object = None) -> Callable[[Sequence[Any]], tuple[Any, ...]]:
        """Return a function that reads the rows of one result. This is a psycopg row factory."""

        @cache
        def loader_for(encoding: str | bytes) -> abc.Loader:
            context = self._context_for(codec_of(a2b_hex(encoding).decode()))
            return Transformer(context).get_loader(types["record"].oid, Format.BINARY)

        return lambda row: tuple(loader_for(row[3]).load(a2b_hex(row[1])))


class _Context:
    """A psycopg adaptation context for text in one codec."""

    connection = None

    def __init__(self, loads: Loads, codec: str) -> None:
        self.adapters = AdaptersMap(psycopg.adapters)
        for name in ("text", "name", "varchar"):
            self.adapters.register_loader(name, text_loader(codec))
        for oid, loader in loaders(loads, codec):
            self.adapters.register_loader(oid, loader)
