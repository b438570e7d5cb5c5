"""Compares a worker's `listener_dsn` with the connection settings of its client."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from typing import Any

from psycopg.pq import Conninfo

from ..errors import InvalidArgument
from ._conninfo import SSL_MODES, without_driver
from ._dsn_errors import parse_dsn

PROTECTIONS = {
    "sslmode": SSL_MODES[: SSL_MODES.index("prefer")],
    "channel_binding": ("require",),
    "gssencmode": ("require",),
}
"""The values with which libpq refuses an unprotected connection, from the strictest."""


class WeakListener(InvalidArgument):
    """The listener would send its password with less protection than the client does."""


class ListenerDsn:
    """The connection string of one worker's listener."""

    def __init__(self, text: str) -> None:
        self.text = text
        self._given = parse_dsn(without_driver(text))

    def accepts(self, login: Mapping[str, Any]) -> bool:
        """Return whether the string has no password, no password file and no other user."""
        if self._given.keys() & {"password", "passfile"}:
            return False
        return self._given.get("user") in (None, login.get("user"))

    def reject_if_weaker(self, client: Mapping[str, Any]) -> None:
        """Raise if the client's settings demand a protection that the listener's do not.

        The listener cannot inherit these settings, because its server may have another certificate.
        """
        if missing := ", ".join(self._missing_protections(client)):
            raise WeakListener(
                f"listener_dsn lacks {missing}, which the worker's other connections have",
                hint="Add these settings to listener_dsn (--listener-dsn).",
            )

    def _missing_protections(self, client: Mapping[str, Any]) -> Iterator[str]:
        demanded, own = _effective(client), _effective(self._given)
        # Only libpq reads a service file, and it uses no TLS on a Unix socket.
        if "service" in self._given or _is_unix_socket(own):
            return
        for name, values in PROTECTIONS.items():
            value = demanded.get(name)
            if value in values and own.get(name) not in values[: values.index(value) + 1]:
                yield f"{name}={value}"
        if demanded.get("require_auth") and not own.get("require_auth"):
            yield f"require_auth={demanded['require_auth']}"


def _effective(given: Mapping[str, Any]) -> dict[str, Any]:
    """Add libpq's defaults, which include its environment variables."""
    defaults = {
        one.keyword.decode(): os.fsdecode(one.val) for one in Conninfo.get_defaults() if one.val
    }
    if given.get("sslrootcert") == "system":
        defaults["sslmode"] = "verify-full"
    return defaults | {name: value for name, value in given.items() if value is not None}


def _is_unix_socket(settings: Mapping[str, Any]) -> bool:
    hosts = settings.get("host", "").split(",")
    return not settings.get("hostaddr") and all(host[:1] in ("", "/", "@") for host in hosts)
