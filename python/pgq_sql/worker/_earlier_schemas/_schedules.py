"""Stores a worker's schedules without `declare_schedules`."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from ..._db._conninfo import Connection
from ...client import Client
from ...models import DeclaredSchedule
from .._runtime._log import log


def schedule_each(
    client: Client, conn: Connection, definitions: Iterable[Mapping[str, Any]], *, prune: bool
) -> list[DeclaredSchedule]:
    """Call `schedule` with the arguments of each definition, and return those that have changed."""
    if prune:
        log.warning(
            "prune_schedules has no effect: it requires schema release 0003 and the"
            " producer capability"
        )
    # A fixed order prevents deadlocks between workers that start together.
    ordered = sorted(definitions, key=lambda one: one["name"])
    changed = [one["name"] for one in ordered if client.schedule(**one, conn=conn)]
    return [DeclaredSchedule(name, "updated") for name in changed]
