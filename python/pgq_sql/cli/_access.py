"""Commands that grant and revoke capabilities."""

from __future__ import annotations

from typing import Annotated

import typer

from .._schema import _install
from ..client._internal import database_of
from ..errors import NotAllowed
from ..words import Capability
from ._base import AsJson, Dsn, Schema, open_client
from ._output import print_json, single_line
from ._parsing import one_of

Role = Annotated[str, typer.Argument(metavar="ROLE", help="An existing database role.")]
Capabilities = Annotated[
    list[str],
    typer.Argument(
        parser=one_of(Capability), metavar="CAPABILITY", help="producer, worker, observer or admin."
    ),
]


def grant(
    role: Role,
    capabilities: Capabilities,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Grant capabilities to a role. Only the schema's owner can do this."""
    _change("grant_access", role, capabilities, dsn, schema)
    report(role, "granted", capabilities, as_json)


def revoke(
    role: Role,
    capabilities: Capabilities,
    dsn: Dsn = "",
    schema: Schema = _install.SCHEMA,
    as_json: AsJson = False,
) -> None:
    """Revoke capabilities from a role. Only the schema's owner can do this."""
    _change("revoke_access", role, capabilities, dsn, schema)
    report(role, "revoked", capabilities, as_json)


def _change(method: str, role: str, capabilities: list[str], dsn: str, schema: str) -> None:
    try:
        with (
            open_client(dsn, schema, "owner") as client,
            database_of(client).transaction() as conn,
        ):
            for capability in capabilities:
                getattr(client, method)(role, capability, conn=conn)
    except NotAllowed as error:
        error.hint = "Connect as the schema's owner."
        raise


def report(role: str, action: str, capabilities: list[str], as_json: bool) -> None:
    """Print the capabilities that were granted or revoked."""
    if as_json:
        print_json({"role": role, action: capabilities})
    else:
        print(f'role "{single_line(role)}": {action} {", ".join(capabilities)}')
