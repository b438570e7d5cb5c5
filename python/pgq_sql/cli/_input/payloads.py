"""Reads payloads from an argument, a file or stdin."""

import json
import os
import select
import shlex
import stat
import sys
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, suppress

import typer

from ..._db._json import MAX_BYTES
from ...client import Client
from ...client._internal import database_of
from ...client._shard_scope import on_shards_of
from ...errors import NotAllowed
from .._output.messages import warn
from .lines import Limit, numbered_lines, read_stdin
from .parsers import Raw, json_value, too_large

EXPORT_FORMAT = "pgq_sql.export"
_MAX_HEADER = 1 << 16
# The writer of a pipe may be slow. The wait must end, because an inherited pipe can stay idle.
_PIPE_WAIT_MS = 1000
ONE_PER_LINE = "Each line must hold one whole JSON value"


def payload_limit(
    connect: Callable[[], AbstractContextManager[Client]], queue: str | None = None
) -> Limit:
    """Return the input limit for a queue, or for any queue."""

    def limit() -> int:
        query = "select queue, max_payload from {schema}.queues"
        with connect() as client:
            try:
                with on_shards_of(client, queue) as scoped:
                    rows = database_of(scoped).query(query)
            except NotAllowed:  # A producer cannot read the view.
                return MAX_BYTES
        # White space and escape sequences make the input longer than the stored text.
        return 4 * max((int(size) for name, size in rows if queue in (None, name)), default=0)

    return limit


def read_payload(text: str | None, limit: Limit) -> Raw:
    """Parse the PAYLOAD argument, reading stdin if it is `-`."""
    if text is None:
        _reject_unread_stdin("PAYLOAD", "{}")
        return Raw("{}")
    return _parse(read_stdin(limit) if text == "-" else text, "PAYLOAD")


def read_value(text: str | None) -> Raw | None:
    """Parse the VALUE argument, reading stdin if it is `-`."""
    if text is None:
        _reject_unread_stdin("VALUE", "null")
        return None
    return _parse(read_stdin() if text == "-" else text, "VALUE")


def _reject_unread_stdin(argument: str, default: str) -> None:
    if _stdin_has_input():
        raise typer.BadParameter(
            f"stdin has input, but is read only if {argument} is -. To ignore it, pass '{default}'"
        )


def _stdin_has_input() -> bool:
    """Return whether stdin holds input. It is not read, because a shell loop may share it."""
    with suppress(OSError, ValueError, AttributeError):  # stdin may be closed or None
        status = os.fstat(sys.stdin.fileno())
        if stat.S_ISFIFO(status.st_mode):
            if sys.platform == "win32":
                import _winapi
                import msvcrt

                return bool(_winapi.PeekNamedPipe(msvcrt.get_osfhandle(sys.stdin.fileno()))[0])
            poll = select.poll()
            poll.register(sys.stdin)
            return any(events & select.POLLIN for _, events in poll.poll(_PIPE_WAIT_MS))
        return stat.S_ISREG(status.st_mode) and status.st_size > 0
    return False


def read_lines(file: str, limit: Limit) -> dict[str, Raw]:
    """Parse each non-blank line of a file or stdin. The keys are locations, such as `line 3`."""
    payloads: dict[str, Raw] = {}
    for number, line in numbered_lines(file, limit):
        location = f"line {number}"
        if not payloads and _is_export_header(line):
            raise typer.BadParameter(
                f"the input is an export. To restore its jobs, use: pgq import {shlex.quote(file)}"
            )
        try:
            payloads[location] = _parse(line, location)
        except typer.BadParameter as error:
            error.message += f". {ONE_PER_LINE}"
            raise
    if len(payloads) == 1 and line.lstrip().startswith("["):
        warn(
            "the input is one array, so it becomes one job. For one job per element, convert it "
            "to JSON Lines with: jq -c '.[]'"
        )
    return payloads


def _is_export_header(line: str) -> bool:
    if EXPORT_FORMAT in line and len(line) < _MAX_HEADER:
        with suppress(ValueError, RecursionError):
            match json.loads(line):
                case {"type": "header", "format": name}:
                    return bool(name == EXPORT_FORMAT)
    return False


def _parse(text: str, location: str) -> Raw:
    try:
        return json_value(text)
    except typer.BadParameter as error:
        raise typer.BadParameter(error.message, param_hint=location) from error


def field_values(payloads: Mapping[str, Raw], field: str, option: str) -> list[str]:
    """Return the value of a top-level string or number field of each payload."""
    keys = []
    for location, payload in payloads.items():
        try:
            # Keep numbers exactly as they were written.
            value = json.loads(payload.text, parse_float=str, parse_int=str)
        except MemoryError:
            raise typer.BadParameter(too_large(payload.text), param_hint=location) from None
        key = value.get(field) if isinstance(value, dict) else None
        if not isinstance(key, str):
            raise typer.BadParameter(
                f"{location} has no string or number field named {field}", param_hint=option
            )
        keys.append(key)
    return keys
