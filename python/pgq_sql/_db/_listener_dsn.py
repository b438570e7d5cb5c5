"""Compares a worker's `listener_dsn` with the connection settings of its client."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from typing import Any

from psycopg.pq import Conninfo

from ._conninfo import SSL_MODES, without_driver
from ._dsn_errors import parse_dsn
from ._server_warnings import log

PROTECTIONS = {
    "sslmode": SSL_MODES[: SSL_MODES.index("prefer")],
    "channel_binding": ("require",),
    "gssencmode": ("require",),
}
"""The values with which libpq refuses an unprotected connection, from the strictest."""


class ListenerDsn:
    """The connection string of one worker's listener."""

    def __init__(self, text: str) -> None:
        self.text = text
        self._given = parse_dsn(without_driver(text))
        self._has_warned = False

    def accepts(self, login: Mapping[str, Any]) -> bool:
        """Return whether the string has no password, no password file and no other user."""
        if self._given.keys() & {"password", "passfile"}:
            return False
        return self._given.get("user") in (None, login.get("user"))

    def warn_if_weaker(self, client: Mapping[str, Any]) -> None:
        """Warn once if the client's settings demand a protection that the listener's do not.

        The listener cannot inherit these settings, because its server may have another certificate.
        """
        if not self._has_warned and (missing := ", ".join(self._missing_protections(client))):
            self._has_warned = True
            log.warning(
                "listener_dsn lacks %s, which the worker's other connections have, so the"
                " listener's password is less protected. Add the TLS settings to listener_dsn",
                missing,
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
