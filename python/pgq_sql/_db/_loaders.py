"""psycopg loaders whose results do not depend on the connection's settings."""

from __future__ import annotations

import struct
from datetime import UTC, datetime, timedelta

from psycopg.abc import AdaptContext, Buffer
from psycopg.adapt import Loader
from psycopg.postgres import types
from psycopg.pq import Format

from ..models import Unreadable
from ._json import Loads

EPOCH = datetime(2000, 1, 1, tzinfo=UTC)
EARLIEST = datetime.min.replace(tzinfo=UTC)
LATEST = datetime.max.replace(tzinfo=UTC)

CACHE_SIZE = 100
"""The maximum number of timestamps that a loader caches."""

_microseconds = struct.Struct("!q").unpack

Loaders = list[tuple[int, type[Loader]]]


class TimestampLoader(Loader):
    """Loads timestamps in UTC. Clamps infinity and other out-of-range values to Python's range."""

    format = Format.BINARY

    def __init__(self, oid: int, context: AdaptContext | None = None) -> None:
        super().__init__(oid, context)
        # The rows of a claim share most timestamps, and creating a datetime costs as much as
        # loading the rest of a row.
        self._cache: dict[bytes, datetime] = {}

    def load(self, data: Buffer) -> datetime:
        key = bytes(data)
        timestamp = self._cache.get(key)
        if timestamp is None:
            if len(self._cache) >= CACHE_SIZE:
                self._cache.clear()
            timestamp = self._cache[key] = _timestamp(key)
        return timestamp


def _timestamp(data: bytes) -> datetime:
    (microseconds,) = _microseconds(data)
    try:
        return EPOCH + timedelta(0, 0, microseconds)
    except OverflowError:
        return EARLIEST if microseconds < 0 else LATEST


def loaders(loads: Loads, codec: str = "utf-8") -> Loaders:
    """Return the loaders to register on a client's cursors."""

    class JsonLoader(Loader):
        format = Format.BINARY

        def load(self, data: Buffer) -> object:
            # The first byte is the version of jsonb's binary format.
            stored = bytes(data)[1:]
            # An exception would discard the other jobs, which are already claimed or deleted.
            try:
                text = stored.decode(codec)
            except UnicodeDecodeError as error:
                return Unreadable(stored.decode("ascii", "backslashreplace"), error)
            try:
                return loads(text)
            except Exception as error:
                return Unreadable(text, error)

    return [(types["jsonb"].oid, JsonLoader), (types["timestamptz"].oid, TimestampLoader)]


def text_loader(codec: str) -> type[Loader]:
    """Return a loader for text, in which bytes without a Unicode equivalent become U+FFFD."""

    class TextLoader(Loader):
        format = Format.BINARY

        def load(self, data: Buffer) -> str:
            return str(data, codec, "replace")

    return TextLoader
