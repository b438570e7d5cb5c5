"""The steps of `pgq migrate` that concern the queues of an application's tasks."""

import os

import typer

from ..._addon_support._task_registry import Declarations, declarations, given_client
from ..._db._router_guard import IS_ROUTER, marker
from ..._schema import _install
from ...client._internal import database_of
from ...client._new_queues import QueueChanges, apply_limits, apply_settings
from .._command import Invocation
from .._connection import connection_hint, open_client
from .._input.handlers import load_tasks, reporting_exits


def load_declarations(ctx: Invocation, reference: str) -> Declarations:
    """Return the limits and queues of the tasks, and point the command at their database."""
    tasks = load_tasks(reference)
    with reporting_exits(f"loading the tasks of {reference} failed"):
        declared = declarations(tasks)
    client = given_client(tasks)
    if not ctx.is_given("schema"):
        ctx.schema = client.schema
    # The option takes precedence, because the application's role is often not the owner.
    if not ctx.is_given("dsn"):
        if isinstance(conninfo := database_of(client).conninfo, str):
            ctx.dsn = conninfo
        elif dsn := os.environ.get("PGQ_DSN"):
            ctx.dsn = dsn
        else:
            raise typer.BadParameter(f"the client of {reference} uses a pool, so pass --dsn")
    return declared


def is_router(ctx: Invocation, reference: str) -> bool:
    """Return whether the schema is a router. It need not be installed."""
    is_clients = not ctx.is_given("dsn") and ctx.dsn != os.environ.get("PGQ_DSN", "")
    hint = f"Check the client of {reference}, or pass --dsn." if is_clients else ""
    with connection_hint(ctx.dsn, hint), _install.connect(ctx.dsn) as conn:
        ((found,),) = conn.execute(IS_ROUTER, {"marker": marker(ctx.schema)}).fetchall()
    return bool(found)


def apply(
    ctx: Invocation, declared: Declarations, *, keep: bool
) -> tuple[QueueChanges, QueueChanges]:
    """Apply the limits and then the queues in one transaction, which commits only with `keep`."""
    limits, queues = declared
    with open_client(ctx.dsn, ctx.login, ctx.schema, "admin") as client:
        if client.is_router():  # each of its calls commits by itself
            return apply_limits(client, limits, None), apply_settings(client, queues, None)
        with database_of(client).transaction() as conn, conn.transaction(force_rollback=not keep):
            return apply_limits(client, limits, conn), apply_settings(client, queues, conn)
